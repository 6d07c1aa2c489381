"""A private image on a host that does not share the home directory."""

from types import SimpleNamespace

import registry
from sites import AddedHost, wait_for
from user import User, files_with, same

site = type("Site", (User, AddedHost), {})()


def set_up():
    registry.start()
    site.start(SimpleNamespace(has_snapshot=True, row=SimpleNamespace(event=None)))


def test_one_login_travels_and_is_deleted_with_the_attempt():
    name, _ = registry.push("private:1")
    registry.Front.challenge = "Bearer"
    registry.log_in()
    script = 'date >save; wafer ckpt announce --step 1 save; echo "on" $(hostname); sleep 999'
    job = site.run(name, script, "--snapshot", "--gpus", "1")
    job.prints("on server")
    same(files_with("unrelated-login", "/srv/server"), [])
    site.wafer("cancel", job.id)
    job.ends("CANCELLED")
    wait_for("the login to be deleted", lambda: not files_with(registry.LOGIN, "/srv/server", site.state))
