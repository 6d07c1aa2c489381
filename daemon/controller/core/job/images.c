#include "core/job/images.h"

#include "base/hint.h"
#include "model/image/image.h"

/* The controller contacts no registry, so a client must resolve each tag. */
char *images_refusal(const Wafer__JobSpec *spec, bool is_confined, bool needs_approval)
{
    const Wafer__Program *program = spec->program;
    struct image image;
    struct diag diag;

    if (is_confined)
        return text_copy("a confined job cannot run in an image" HINT
                         "install its software on the hosts");
    for (int of_fallback = 0; of_fallback < 2; of_fallback++) {
        const char *text = image_of_job(spec, of_fallback);
        if (text && image_parse(text, &image, NULL) == 0 && !image.digest &&
            (needs_approval || !image.is_file))
            return text_format("the image %s has no digest" HINT "append @sha256:DIGEST", text);
    }
    for (size_t i = 0; i < program->n_mounts; i++) {
        owned(image_mount_done) struct image_mount mount = { .source = NULL };
        bool knows_code = needs_approval && program->workdir && !program->snapshot;
        if (image_mount_parse(program->mounts[i], NULL, &mount, &diag) < 0 ||
            (knows_code && image_mount_check_code(&mount, spec, program->workdir, &diag) < 0))
            return text_copy(diag.text);
    }
    return NULL;
}

/* Returns false if the job has the image already, or has no room for it. */
static bool add_pin(struct core *core, const struct job *job, char *image)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    char *images[IMAGE_PINS_MAX];

    if (used.n_images >= IMAGE_PINS_MAX || image_list_has(used.images, used.n_images, image))
        return false;
    for (size_t i = 0; i < used.n_images; i++)
        images[i] = used.images[i];
    images[used.n_images++] = image;
    used.images = images;
    next.used = &used;
    record.kind = WAFER__RECORD_KIND__JOB_PROGRESS;
    record.job_state = &next;
    SET(&record, job, next.id);
    core_record(core, &record);
    return true;
}

void images_reported(struct core *core, struct job *job, const Wafer__Progress *report)
{
    struct image image;

    for (size_t i = 0; i < report->n_images; i++) {
        char *text = report->images[i];
        if (image_parse(text, &image, NULL) < 0 || !image.digest || !add_pin(core, job, text))
            continue;
        struct array *array =
            job->state.has_array_id ? map_get(&core->arrays, job->state.array_id) : NULL;
        if (!array)
            continue;
        list_foreach (&array->elements, link) {
            const struct job *task = CONTAINER_OF(link, struct job, array_link);
            const Wafer__UsedState *used = job_used(&task->state);
            bool waits = !job_has_systems(task) && !task->state.has_ended_us;
            if (waits && !image_find_pin(used->images, used->n_images, text))
                add_pin(core, task, text);
        }
    }
}
