/* fuzz_import — any bytes are rejected with a reason, or give a job that survives being printed and
 * read again, and whose model has finite sizes. They are also read as a .env file. */
#include <assert.h>
#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "import/dotenv.h"
#include "import/import.h"
#include "model/job/job.h"
#include "model/job/transformer.h"
#include "model/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    struct bind_errors errors = { .count = 0 };
    Wafer__JobSpec *spec = NULL, *again = NULL;
    struct transformer model;
    owned(strings_done) struct strings variables = { NULL, 0 };

    struct strings warnings = { NULL, 0 };
    dotenv_parse((const char *)bytes, size, (char *[]){ (char *)"A=b", NULL }, &variables,
                 &warnings, NULL);
    strings_done(&warnings);
    for (size_t i = 0; i < variables.count; i++)
        assert(strchr(variables.items[i], '=') > variables.items[i]);
    if (import_read((const char *)bytes, size, "a/config.json", NULL, &spec, &notes, &errors) < 0) {
        assert(errors.count > 0);
        bind_errors_done(&errors);
        return 0;
    }
    owned(free) char *text = bind_yaml_text(&spec->base);
    if (job_spec_read(text, strlen(text), NULL, &again, &errors) < 0 ||
        !message_is_equal(&spec->base, &again->base))
        abort();
    if (spec->workload) {
        transformer_read(spec->workload->model, &model);
        assert(model.parameters >= 1 && model.weight_flops > 0 && isfinite(model.weight_flops));
    }
    wafer__job_spec__free_unpacked(spec, NULL);
    wafer__job_spec__free_unpacked(again, NULL);
    return 0;
}
