/* fuzz_imports — the client reads the import statements of any text, and its use of a variable. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "cli/spec/code/python_imports.h"
#include "code/code_reads.h"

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
    assert(variable_role_in(copy, size % 2, "a") == VARIABLE_UNUSED || strchr(copy, 'a'));
    return 0;
}
