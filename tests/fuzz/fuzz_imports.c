/* fuzz_imports — the client reads the import statements of any text. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "cli/spec/code/python_imports.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
    owned(free) char *copy = strndup((const char *)bytes, size);
    struct strings names = { 0 };

    python_imports(copy, &names);
    assert(names.count <= size);
    for (size_t i = 0; i < names.count; i++)
        assert(*names.items[i]);
    strings_done(&names);
    return 0;
}
