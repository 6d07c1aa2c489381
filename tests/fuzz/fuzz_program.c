/* What a program controls: its command, its output, and the archive or index of its checkpoint. */
#include <assert.h>
#include <fcntl.h>
#include <string.h>

#include "archive/archive.h"
#include "base/memory.h"
#include "exec/output/job_log.h"
#include "exec/output/progress.h"
#include "exec/trainer/facts.h"
#include "io/files.h"
#include "model/file_index.h"
#include "model/job_name.h"
#include "model/trainer/command_line.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_line(void *userdata, uint32_t rank, const char *line)
{
    Wafer__Progress report = WAFER__PROGRESS__INIT;
    static int64_t now_us;

    progress_read(userdata, rank, line, ++now_us);
    progress_report(userdata, &report);
    assert(report.eta_us >= 0);
    for (size_t i = 0; report.metrics && i < report.metrics->n_values; i++) {
        const char *name = report.metrics->values[i]->key;
        assert(i < LIMIT_METRICS && *name && !name[strspn(name, METRIC_CHARACTERS)]);
        for (size_t j = 0; j < i; j++)
            assert(strcmp(name, report.metrics->values[j]->key) != 0);
    }
}

static void as_output(const uint8_t *data, size_t size)
{
    char *secret = (char *)"qqx";
    const struct strings secrets = { &secret, 1 };
    const Wafer__JobSpec spec = { .program = &(Wafer__Program)WAFER__PROGRAM__INIT };
    const Wafer__RunLaunch launch = WAFER__RUN_LAUNCH__INIT;
    const struct attempt attempt = { .launch = &launch, .spec = &spec };
    struct progress progress;
    struct job_log output = {
        .attempt = &attempt, .secrets = &secrets, .on_line = on_line, .userdata = &progress
    };
    struct stream stream = { .fd = -1 };

    progress_init(&progress, NULL);
    if (size % 2) /* the others are lines of an unedited program */
        job_log_feed(&output, &stream, "wafer: step=", 12);
    job_log_feed(&output, &stream, data, size / 2);
    job_log_feed(&output, &stream, data + size / 2, size - size / 2);
    job_log_close(&output, &stream);
    assert(!memmem(buffer_data(&output.unwritten), output.unwritten.length, secret, 3));
    buffer_done(&output.unwritten);
    buffer_done(&output.tail);
}

static void as_archive(const uint8_t *data, size_t size)
{
    char directory[] = "/tmp/waferd-fuzz.XXXXXX";
    struct extraction extraction;

    if (!mkdtemp(directory))
        abort();
    owned(fd_close) int root = open(directory, O_DIRECTORY);
    extraction_init(&extraction, root, false);
    extraction_feed(&extraction, data, size, NULL);
    extraction_done(&extraction);
    files_remove_tree(AT_FDCWD, directory);
}

static void as_index(const uint8_t *data, size_t size)
{
    static const uint8_t header[] = { 2, 8, 1 };
    owned(index_done) struct file_index index = { .header = NULL };
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;

    buffer_append(&packed, header, sizeof(header));
    buffer_append(&packed, data, size);
    if (index_parse(&index, 0, &packed, NULL) < 0 || index_parse(&index, 1, &packed, NULL) < 0)
        return;
    index_foreach (&index, file)
        assert(path_is_safe(file->path));
    index_merge(&index, 0, 1);
    index_pack(&index, &packed);
}

static void read_command(const Wafer__Program *program)
{
    owned(command_line_done) struct command_line line;

    command_line_parse(program, &line);
    assert(!line.text_index || (line.shell_text && line.text_index < program->n_command));
    assert(!line.main || line.main->has_program);
    for (size_t i = 0; i < line.count; i++) {
        const struct statement *statement = &line.statements[i];
        assert(statement->has_program || !statement->launcher);
        assert(statement->program < statement->words.count);
        assert(statement->script < statement->words.count);
        assert(statement->text < statement->words.count);
    }
    command_line_counts_ranks(&line);
    command_line_passes(program, "A");
}

/* The bytes are a script, and also the words of a command with tabs between them. */
static void as_command(const uint8_t *data, size_t size)
{
    owned(free) char *text = text_copy_length((const char *)data, size);
    owned(strings_done) struct strings words = { NULL, 0 };

    read_command(&(Wafer__Program){ .script = text });
    for (char *rest = text, *word; (word = strsep(&rest, "\t"));)
        strings_add(&words, text_copy(word));
    read_command(&(Wafer__Program){ .command = words.items, .n_command = words.count });
}

static void as_fact(const uint8_t *data, size_t size)
{
    struct training training = { .state = TRAINING_IN_CALL };
    owned(fact_done) struct fact fact = { .text = NULL };

    if (fact_parse((const char *)data, size, &fact))
        training_note(&training, &fact);
    assert(!strpbrk(training.error, ":/\n"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    as_command(data, size);
    as_fact(data, size);
    as_index(data, size);
    as_output(data, size);
    as_archive(data, size);
    return 0;
}
