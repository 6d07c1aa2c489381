#!/usr/bin/env python3
"""What a token permits, and when it stops working."""

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import APPROVER, ENGINEER, OPERATORS, OTHER, Skip, job, run, same, until


def test_tokens_are_stored_hashed_and_survive_a_snapshot(site):
    site.start(snapshot_every=1000)
    revoked = site.json("token", "create", "old")["item"]
    site.wafer("token", "revoke", revoked["id"])
    site.submit(job(array="0-1500"))
    site.call(200, "/jobs/1/cancel", {})
    until(lambda: [path for path in site.dir.glob("state/**/*") if "snap" in str(path) and path.is_file()])
    site.stop()
    site.start()
    same(site.get("/whoami")["item"]["uid"], os.getuid())
    site.call(401, "/whoami", token=revoked["token"])
    same([item["token"] for item in site.json("token", "ls")["items"]], [None])
    assert site.json("token", "ls")["items"][0]["last_used_at"] and not revoked["last_used_at"]
    stored = b"".join(path.read_bytes() for path in site.dir.glob("state/**/*") if path.is_file())
    assert site.token[6:].encode() not in stored and bytes.fromhex(site.token[6:]) not in stored


def test_revocation_ends_a_stream_before_the_next_event(site):
    site.start()
    token = site.json("token", "create")["item"]
    stream = site.open("/api/v1/events?follow", token=token["token"])
    site.wafer("token", "revoke", token["id"])
    site.submit(job())
    text = stream.read()
    assert b"event: error" in text and b"JOB_SUBMITTED" not in text


def test_expiry_ends_a_quiet_stream(site):
    site.start()
    token = site.new_token("--expires", "2s")
    assert b"E_TOKEN" in site.open("/api/v1/events?follow", token=token).read()
    site.call(401, "/whoami", token=token)
    same(site.json("token", "ls")["total"], 1)
    site.wafer("token", "create", "--expires", "366d", status=65)


def test_scopes_and_roles_limit_a_token(site):
    site.start()
    reader = site.new_token("--read-only")
    site.get("/jobs", token=reader)
    site.call(403, "/jobs", job(), token=reader)
    site.call(403, "/login", {})  # a token cannot prolong itself
    same(site.get("/whoami", token=site.new_token("--as", "engineer"))["item"]["roles"], ["engineer"])


def test_a_login_link_works_once(site):
    site.start()
    url, link = site.wafer("dashboard").split("/#login=")
    same(url, site.url)
    site.call(403, "/jobs", token=link)
    with ThreadPoolExecutor(8) as pool:
        same(sorted(pool.map(lambda _: site.open("/api/v1/login", {}, link).status, range(8))), [200] + [401] * 7)
    session = site.call(200, "/login", {}, token=site.wafer("dashboard").split("=")[1])["item"]["token"]
    site.get("/jobs", token=session)
    site.call(403, "/jobs", job(), token=session)
    site.call(200, "/logout", {}, token=session)
    site.call(401, "/jobs", token=session)


def test_only_operators_manage_the_tokens_of_others(site):
    site.start()
    token = site.json("token", "create", uid=ENGINEER)["item"]
    same(site.json("token", "ls", "--all-users", uid=OTHER)["total"], 0)
    site.wafer("token", "revoke", token["id"], uid=OTHER, status=77)
    same(site.json("token", "ls", "--all-users")["total"], 2)
    site.wafer("token", "revoke", token["id"])
    site.call(401, "/whoami", token=token["token"])


def test_tokens_follow_the_user_database(site):
    if subprocess.run("unshare -m true", shell=True, capture_output=True, check=False).returncode:
        raise Skip("needs a mount namespace")
    passwd = f"user1:x:{ENGINEER}:1::/:\nuser2:x:{OTHER}:1::/:\nuser3:x:{APPROVER}:1::/:\n"
    site.write("passwd", passwd)
    site.write("group", f"operators:x:{OPERATORS}:user1\nwafer:x:4200:user1,user2,user3\n")
    mounts = "".join(f"mount --bind {site.dir}/{name} /etc/{name} && " for name in ("passwd", "group"))
    site.start(["unshare", "-m", "sh", "-c", mounts + 'exec "$@"', "sh"])
    os.chown(site.socket, 0, 4200)
    site.socket.chmod(0o660)
    demoted = site.new_token(uid=ENGINEER, groups=[OPERATORS, 4200])
    narrow, replaced, removed = (site.new_token(uid=uid, groups=[4200]) for uid in (ENGINEER, OTHER, APPROVER))
    assert "operator" in site.get("/whoami", token=demoted)["item"]["roles"]
    for token in narrow, replaced, removed:
        same(site.get("/whoami", token=token)["item"]["groups"], ["wafer"])
    stream = site.open("/api/v1/events?follow", token=demoted)

    site.write("passwd", passwd.replace("user2", "user4"))
    site.write("group", f"operators:x:{OPERATORS}:\nwafer:x:4200:user1,user4\n")
    assert b"E_TOKEN" in stream.read()
    same(site.get("/whoami", token=demoted)["item"]["roles"], ["engineer"])
    until(lambda: all(site.open("/api/v1/whoami", token=token).status == 401 for token in (replaced, removed)))


def test_restoring_a_backup_revokes_all_tokens(site):
    site.start(lease="1s")
    site.wafer("doctor", "--config", site.dir / "site.yaml", "--backup", site.dir / "backup")
    site.call(200, "/logout", {})
    site.stop()
    shutil.rmtree(site.dir / "state")
    shutil.copytree(site.dir / "backup", site.dir / "state")
    site.start(lease="1s")
    site.call(401, "/whoami")


run(globals())
