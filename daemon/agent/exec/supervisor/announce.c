/* `wafer ckpt announce`: the program names a complete save, and waits until it has been copied. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>

#include "exec/supervisor/state.h"
#include "model/message.h"
#include "net/channel.h"

void announce_answer(struct supervisor *self, const char *error)
{
    Wafer__Announcement reply = WAFER__ANNOUNCEMENT__INIT;

    reply.error = (char *)error;
    channel_send(self->announcer, &reply.base, NULL, 0);
    close(fd_take(&self->announcer));
    wafer__announcement__free_unpacked(TAKE(self->announcement), NULL);
    backup_on_answered(self);
}

void announce_on_input(struct supervisor *self)
{
    struct ucred peer;
    socklen_t size = sizeof(peer);

    if (self->announcer < 0) {
        self->announcer =
            accept4(self->announce_listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (self->announcer >= 0 &&
            (getsockopt(self->announcer, SOL_SOCKET, SO_PEERCRED, &peer, &size) < 0 ||
             peer.uid != geteuid()))
            announce_answer(self, "only the job's owner may announce a checkpoint");
        return;
    }
    int fds[CONTAINER_FDS];
    int r = channel_receive(self->announcer, &wafer__announcement__descriptor, &self->announcement,
                            fds, CONTAINER_FDS);
    bool is_call = r == 0 && self->announcement->call; /* it shares the socket */
    if (is_call)
        containers_answer(self, self->announcer, self->announcement->call, fds);
    for (int i = 0; i < CONTAINER_FDS; i++)
        fd_closep(&fds[i]);
    if (is_call) {
        close(fd_take(&self->announcer));
        wafer__announcement__free_unpacked(TAKE(self->announcement), NULL);
        return;
    }
    if (r < 0 || !self->announcement->path || self->announcement->step > INT64_MAX)
        announce_answer(self, "the request is invalid");
    else if (self->attempt->first_rank > 0)
        announce_answer(self, "announce it from rank 0; the files of all hosts are then stored");
    self->announce_deadline_us = boottime_us() + attempt_grace_us(self->attempt);
}

static int check_request(const struct supervisor *self, const char *name, struct diag *diag)
{
    const Wafer__IndexedSave *before = self->job_files.latest.header->save;
    const Wafer__Announcement *request = self->announcement;
    bool has_announced = self->backup.has_saved && before && before->certainty == SAVE_ANNOUNCED;
    uint64_t step = has_announced ? before->step : self->facts.resume_step;
    struct stat status;

    if (before && request->step == step && strcmp(name, before->path) == 0 && step > 0)
        return -EEXIST;
    if (request->step <= step && (!step || (before && before->certainty == SAVE_ANNOUNCED)))
        return diag_fail(diag, -ERANGE, "the step must be greater than %" PRIu64, step);
    if (!path_is_safe(name) || strcmp(name, PRIVATE_PREFIX) == 0)
        return diag_fail(diag, -EINVAL, "announce a file or directory inside the job's directory");
    if (lstat(request->path, &status) < 0)
        return diag_fail(diag, -errno, "cannot read %s: %s", request->path, strerror(errno));
    if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))
        return diag_fail(diag, -EINVAL, "%s is a %s; announce a regular file or a directory", name,
                         S_ISLNK(status.st_mode) ? "symbolic link" : "special file");
    return 0;
}

/* A save keeps its path within the job's directories, and only its name otherwise. */
static int take(struct supervisor *self, struct diag *diag)
{
    struct job_files *job_files = &self->job_files;
    const char *path = self->announcement->path, *hidden = self->attempt->hidden_dir;
    owned(index_done) struct file_index outside = { .header = NULL };

    if (hidden && path_is_within(path, hidden)) {
        owned(free) char *given = self->announcement->path;
        path = self->announcement->path =
            text_format("%s%s", job_files->tree.root, given + strlen(hidden));
    }
    owned(free) char *name = tree_relative(&job_files->tree, path);
    owned(save_done) struct save save = { .path = name ? name : basename(path),
                                          .certainty = SAVE_ANNOUNCED,
                                          .number = name_last_number(basename(path)) };
    int r = check_request(self, save.path, diag);
    if (r < 0)
        return r;
    checkpoints_scan(self, false);
    if (name && !index_find(&job_files->tree.files, name, IN_TREE))
        checkpoints_scan(self, true);
    const struct file_index *files = &job_files->tree.files;
    owned(free) char *parent = text_copy_length(path, (size_t)(basename(path) - path));
    const struct tree external = { .root = parent };
    if (!name || !index_find(files, name, IN_TREE)) {
        tree_scan_external(path, &outside);
        index_sort(&outside);
        index_foreach (&outside, file)
            file->flags |= FILE_EXTERNAL;
        files = &outside;
        save.path = basename(path);
    }
    struct indexed_file *entry = index_find(files, save.path, IN_TREE);
    if (!entry)
        return diag_fail(diag, -EACCES, "cannot read %s", path);
    save.is_directory = entry->flags & FILE_DIRECTORY;
    save_add(&save, files, entry);
    for (size_t i = 0; i < save.count; i++)
        if (save.files[i]->target && save.files[i]->target[0] == '/')
            return diag_fail(diag, -EINVAL, "%s is a symbolic link that leaves the job's directory",
                             save.files[i]->path);
    r = format_check(&job_files->saves.format, outside.count ? &external : &job_files->tree, &save,
                     diag);
    if (r < 0)
        return r;
    Wafer__IndexedSave described = saves_describe(&job_files->saves, &save, 0);
    described.step = self->announcement->step;
    struct checkpoint *checkpoint =
        job_files_checkpoint(job_files, &save, &described, WRITERS_RUNNING);
    checkpoint->external.root = outside.count ? TAKE(parent) : NULL;
    checkpoint->is_awaited = true;
    private_carry(self, checkpoint);
    checkpoints_submit(self, checkpoint);
    return 0;
}

void announce_take(struct supervisor *self)
{
    const Wafer__CheckpointSpec *spec = self->attempt->spec->checkpoint;
    struct diag diag;
    int r = take(self, &diag);

    /* Only a marker promises that somebody is still writing. */
    if (r == -EAGAIN && spec && spec->marker && boottime_us() < self->announce_deadline_us)
        return;
    if (r < 0)
        announce_answer(self, r == -EEXIST ? NULL : diag.text);
}
