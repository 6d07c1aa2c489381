#!/usr/bin/env python3
"""The listener's settings, guards and limits, and the values of its metrics."""

import contextlib
import select
import shutil
import socket
import sqlite3
import ssl
import subprocess

from harness import PATIENCE, SOURCE, Skip, job, run, same, until


def rejects(command, status, cause):
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=PATIENCE)
    assert done.returncode == status and cause in done.stderr, done


def connect(site, text):
    client = site.cleanup.enter_context(socket.create_connection(("127.0.0.1", site.port), PATIENCE))
    client.sendall(text.encode())
    return client


def test_it_is_off_by_default(site):
    site.start(http=None)
    same(site.url, None)
    site.wafer("dashboard", status=78)


def test_bad_settings_are_rejected(site):
    for http, cause in [
        ("0.0.0.0:9470", "TLS"),
        (":9470", "TLS"),
        ("[::]:9470", "TLS"),
        ("127.0.0.1:65536", "port"),
        ({"listen": "9470", "tls_cert": "/a"}, "tls_key"),
        ({"listen": "9470", "url": "https://a.example/b"}, "path"),
        ({"listen": "9470", "hosts": ["a.example:1"]}, "hosts"),
    ]:
        rejects([*site.configure(http=http), "--check-config"], 78, cause)
    rejects([*site.configure(), "--check-config", "--http", "0.0.0.0:9470"], 78, "TLS")
    for path in site.write("bad.pem", "not a key"), site.dir / "none.pem":
        rejects(site.configure(http={"listen": "0", "tls_cert": path, "tls_key": path}), 78, "cannot serve HTTP")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        rejects(site.configure(http=taken.getsockname()[1]), 75, "in use")


def test_tls_works_beside_a_stalled_handshake(site):
    if not shutil.which("openssl"):
        raise Skip("openssl is missing")
    command = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout key -out cert"
    command += " -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(command.split(), cwd=site.dir, capture_output=True, check=True)
    site.tls = ssl.create_default_context(cafile=site.dir / "cert")
    site.start(
        ["env", f"CREDENTIALS_DIRECTORY={site.dir}"],
        http={"listen": "0", "tls_cert": site.dir / "cert", "tls_key": "key"},
    )
    assert site.wafer("dashboard").startswith("https://")
    connect(site, "\x16\x03\x01")
    site.add_systems()
    site.wafer("wait", site.submit(job()))
    stream = site.open("/api/v1/events?follow")
    site.submit(job(array="0-999"), "?hold")
    same(len(site.get("/jobs")["items"]), 1000)
    until(lambda: b"JOB_SUBMITTED" in stream.readline())


def test_hosts_and_origins(site):
    site.start(http={"listen": "0", "url": "https://proxy.example/", "hosts": ["alias.example"]})
    assert site.wafer("dashboard").startswith("https://proxy.example/#")
    for host in "localhost:1234", "[::1]:1", "Alias.example", "proxy.example":
        site.get("/jobs", headers={"Host": host})
    for host in "other.example", "localhost.other.example", "localhost@other.example", "":
        same({site.open(path, headers={"Host": host}).status for path in ("/", "/metrics", "/api/v1/jobs")}, {421})
    for origin in "http://other.example", "null", "http://127.0.0.1:1":
        site.call(403, "/jobs", job(), headers={"Origin": origin})
    site.call(403, "/jobs", job(), headers={"Sec-Fetch-Site": "same-site"})
    same([site.submit(job(), headers={"Origin": origin}) for origin in (site.url, "https://proxy.example")], [1, 2])


def test_only_the_files_of_the_dashboard_are_served(site):
    site.start()
    page = site.open("/jobs/7", token="")
    same(page.read(), (SOURCE / "dashboard/index.html").read_bytes())
    policy = page.headers["Content-Security-Policy"]
    assert "default-src 'none'" in policy and "unsafe" not in policy
    same({site.open(path).status for path in ("/static/../README.md", "/static/local.mk", "/static/")}, {404})
    same(site.open("/healthz", token="").read(), b"ok\n")
    same(site.open("/api/v1/events?follow", method="HEAD").read(), b"")


def test_oversized_bodies_are_cut_off(site):
    site.start()
    client = connect(site, "POST /api/v1/jobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1048577\r\n\r\n")
    assert client.recv(100).startswith(b"HTTP/1.1 413")
    site.call(413, "/jobs", iter([b"#" * 65536] * 17))  # chunked
    site.call(413, "/jobs", b"#" * (4 << 20))  # this client reads only after it has sent everything
    site.call(413, "/jobs", b"", headers={"Content-Length": 2 << 20, "Expect": "100-continue"})
    site.call(413, "/jobs", b"", headers={"Content-Length": 1 << 30})
    site.submit((SOURCE / "examples/cerebras-gpt-111m.yaml").read_bytes().ljust(1 << 20, b"#"))


def test_slow_clients_are_cut_off_and_block_nobody(site):
    site.start()
    site.add_systems()
    silent = [connect(site, "") for _ in range(700)]
    dripping = connect(site, "POST /api/v1/jobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 999999\r\n\r\n")
    site.wafer("wait", site.submit(job()))
    with contextlib.suppress(ConnectionError):
        until(lambda: dripping.send(b"#") and select.select([dripping], [], [], 0)[0])
    same({client.recv(1) for client in silent}, {b""})


def test_closed_streams_give_their_places_back(site):
    site.start()
    streams = [site.open("/api/v1/events?follow") for _ in range(64)]
    site.call(429, "/jobs")
    streams.pop().close()
    until(lambda: site.open("/api/v1/jobs").status == 200)


def test_remote_metrics_need_a_token_that_sees_all_jobs(site):
    site.start()
    tokens = "", site.new_token("--as", "engineer"), site.new_token("--read-only")
    same(
        [site.open("/metrics", token=token, headers={"Forwarded": "for=unknown"}).status for token in tokens],
        [401, 403, 200],
    )


def test_metrics_behind_a_proxy_always_need_a_token(site):
    site.start(http={"listen": "127.0.0.1:0", "url": "https://waferd.example.org"})
    same([site.open("/metrics", token=token).status for token in ("", site.new_token("--read-only"))], [401, 200])


def test_metrics_count_what_happened(site):
    site.write(
        "policies/scheduling.yaml",
        "{apiVersion: wafer/v1, kind: Scheduling, serial: 1, preempt: {by: p1, of: p3},"
        " quotas: [{project: long, system_hours: {max: 99999, window: 30d}}]}",
    )
    site.start()
    site.add_systems()
    site.submit(job(10**9, systems={"count": 3}, limit="300d", priority="p3", project="long"))
    site.submit(job(systems={"count": 4}, limit="1d", priority="p3"))
    site.wafer("wait", site.submit(job(limit="1d", priority="p3", project="short")))
    site.submit(job(data={"categories": ["personal"]}))
    site.call(404, "/jobs/99")
    wanted = {
        'waferd_systems{pool="wafer",state="busy"}': 3,
        'waferd_jobs{state="PENDING"}': 2,
        'waferd_jobs_pending{reason="Resources"}': 1,
        'waferd_jobs_pending{reason="ApprovalNeeded"}': 1,
        'waferd_jobs_need_person{needs="DECISION",state="PENDING"}': 1,
        'waferd_jobs_ended_total{outcome="SUCCEEDED"}': 1,
        'waferd_audit_records_total{outcome="refused"}': 1,
        "waferd_job_wait_seconds_count": 2,
        "waferd_backfill_starts_total": 1,
        "waferd_approvals_open": 1,
        "waferd_config_reload_success": 1,
    }
    got = site.metrics()
    same({name: got[name] for name in wanted}, wanted)
    assert abs(got['waferd_cost_total{project="short",currency="EUR"}'] - float(site.job(3)["cost"]["amount"])) <= 0.01
    assert got['waferd_quota_used_system_seconds{project="long"}'] > 0
    positive = (
        "checkpoint_bytes",
        "checkpoint_duration_seconds_sum",
        "sched_cycle_seconds_sum",
        "state_save_seconds_sum",
    )
    until(lambda: all(site.metrics()[f"waferd_{name}"] > 0 for name in positive))
    assert "small-gpt" not in str(got)

    site.wafer("wait", site.submit(job(systems={"count": 4}, priority="p1")))
    site.write("policies/roles.yaml", "{")
    site.wafer("policy", "reload", status=78)
    names = "preemptions_total", 'job_restarts_total{cause="PREEMPTED"}', "config_reload_success"
    same([site.metrics()[f"waferd_{name}"] for name in names], [1, 1, 0])


def test_health_follows_the_journal(site):
    site.start()
    with contextlib.closing(sqlite3.connect(site.dir / "state/state.db", PATIENCE)) as database:
        database.execute("BEGIN IMMEDIATE")
        connect(site, f"POST /api/v1/logout HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {site.token}\r\n\r\n")
        until(lambda: site.open("/healthz").status == 503)
        same([site.metrics()[f"waferd_state_{name}"] for name in ("writable", "save_failures_total")], [0, 1])
    until(lambda: site.open("/healthz").status == 200)


def test_a_long_queue_is_counted_in_the_background(site):
    site.start()
    site.submit(job(array="0-4999"), "?hold")
    until(lambda: site.metrics()['waferd_jobs_pending{reason="HeldUser"}'] == 5000)


run(globals())
