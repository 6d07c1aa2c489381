"""The dashboard in headless Chromium."""

import os
import re
import shutil

from harness import APPROVER, BUILD, ENGINEER, SOURCE, job, program, run, same, until
from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.keys import Keys

os.environ["no_proxy"] = "localhost,127.0.0.1"
MARKUP = "<img src=x onerror=document.title=1><b>bold</b>"


class Browser:
    def __init__(self, site, url):
        options = webdriver.ChromeOptions()
        for flag in "headless=new", "no-sandbox", "disable-gpu", "disable-dev-shm-usage", "no-proxy-server":
            options.add_argument(f"--{flag}")
        options.add_argument("--window-size=1400,1400")
        options.add_argument("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        site.cleanup.callback(self.driver.quit)
        self.driver.get(url)

    def value(self, expression, *arguments):
        return self.driver.execute_script(f"return {expression}", *arguments)

    def sees(self, text, selector="main:not([aria-busy])"):
        script = "[...document.querySelectorAll(arguments[0])].find((node) => node.innerText.includes(arguments[1]))"
        return until(lambda: self.value(script, selector, text))

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def act(self, label, reason=""):
        self.sees(label, "main button").click()
        self.press(reason, Keys.ENTER)
        until(lambda: self.value("!document.querySelector('dialog')"))

    def has_mark(self, label):
        self.sees("", f'canvas[aria-label*="{label}"]')

    def check_console(self):
        same([entry for entry in self.driver.get_log("browser") if entry["source"] != "network"], [])


def chart(title):
    return f"""Chart.getChart(document.querySelector('[aria-label="{title}"] canvas'))"""


def check_gpu_lines(browser):
    """Draw the GPU charts of jobs that have two GPUs on each host."""
    script = """import('/static/load.js').then(({ loadCharts }) => {
        const { node, draw } = loadCharts(new AbortController().signal);
        document.body.append(node);
        draw(arguments[0], [], 0);
        return [...node.querySelectorAll('canvas')].slice(0, 2).map((canvas) => Chart.getChart(canvas)).map(
            ({ data, scales }) => ({
                values: data.datasets.map((line) => line.data[0].y),
                colours: new Set(data.datasets.map((line) => line.borderColor)).size,
                top: scales.y.ticks.at(-1).value,
            }));
    })"""
    point = {"time": "2026-01-01T00:00:00Z", "attempt": 1, "cpu_percent": 1, "memory_bytes": 1}
    point |= {"gpu_percent": 45, "gpu_memory_bytes": 40 << 30, "gpu_capacity_bytes": 80 << 30}
    point["gpus"] = [{"percent": 90, "memory_percent": 50}, {"percent": 0, "memory_percent": 5}]
    load, memory = browser.value(script, [point | {"host": host} for host in range(4)])
    same((load["values"], memory), ([90, 0] * 4, {"values": [40, 4] * 4, "colours": 8, "top": 80}))
    load, memory = browser.value(script, [point | {"host": host} for host in range(5)])
    same((load["values"], memory["values"]), ([45] * 5, [40] * 5))
    load, memory = browser.value(script, [point | {"host": 0, "gpu_capacity_bytes": None}])
    same((load["values"], memory["values"]), ([90, 0], [40]))


def test_one_user_approves_a_job_and_another_watches_it_crash_and_resume(site):
    site.start()
    site.add_systems()
    spec = job(2 * 10**7, data={"categories": ["personal"]}, fallback={"pool": "gpu"})
    site.submit(spec, token=site.new_token(uid=ENGINEER))
    site.submit(job(name="private"), "?hold")
    engineer, approver = (Browser(site, site.wafer("dashboard", uid=uid)) for uid in (ENGINEER, APPROVER))

    engineer.sees("Approval needed", "main a").click()
    engineer.sees("small-gpt", "tbody a").click()
    engineer.sees("Why it is pending")
    approver.sees("1", "nav a").click()
    approver.sees("Run job 1", "main a").click()
    approver.sees("workload.steps")
    approver.act("Grant", MARKUP)
    approver.sees(f"by {APPROVER}: {MARKUP}")
    same(site.get("/approvals/1")["item"]["state"], "APPROVED")

    engineer.sees("Loss=", ".log")
    engineer.has_mark("Checkpoint")
    site.wafer("system", "fault", site.job(1)["systems"]["allocated"][0], "crash")
    engineer.has_mark("System failed")
    engineer.sees("Running", "[aria-label=Attempts] tr:nth-child(2)")
    resumed = "Chart.getChart(document.querySelector('canvas')).data.datasets[2]?.data[0]?.x"
    assert until(lambda: engineer.value(resumed)) >= 20000
    engineer.act("Fall back")
    engineer.has_mark("Fallback to gpu")
    engineer.act("Cancel job")
    engineer.sees("Cancelled", "h1")

    engineer.driver.get(f"{site.url}/jobs/2")
    engineer.sees("Not found")
    approver.driver.get(f"{site.url}/jobs/1")
    approver.sees("", ".log[data-empty*='may not']")
    engineer.check_console()
    approver.check_console()


def test_markup_stays_text_and_the_keyboard_works(site):
    site.start(speed=1)
    site.add_systems()
    site.submit(program(f"echo '{MARKUP}'; exit 3", title=MARKUP, retry={"max": 0}))
    site.submit(job(begin="now+1h", limit="1h"))
    site.wafer("system", "drain", "s2", "--reason", MARKUP)
    browser = Browser(site, site.wafer("dashboard"))
    browser.sees(MARKUP, ".cell")
    browser.sees("", ".bar.planned")
    browser.sees("s1", ".cell").send_keys(Keys.ARROW_RIGHT)
    assert browser.value("document.activeElement.title").startswith("s2")
    theme = browser.value("document.documentElement.dataset.theme")
    browser.press("t/small")
    browser.sees("1 job shown")
    same(browser.driver.current_url, f"{site.url}/jobs?q=small")
    browser.driver.refresh()
    browser.sees("1 job shown")
    assert browser.value("document.documentElement.dataset.theme") != theme
    browser.press("j", Keys.ENTER)
    browser.act("Hold", MARKUP)
    browser.sees(MARKUP, "[aria-label='Why it is held']")
    browser.act("Release")
    browser.act("Fall back")
    until(lambda: site.job(2)["queue"] == "gpu")
    browser.sees("Return", "main button")
    assert "Fall back" not in browser.sees("Return", ".actions").text
    browser.act("Return")
    until(lambda: site.job(2)["queue"] == "wafer")
    browser.driver.get(f"{site.url}/jobs/1")
    browser.sees(MARKUP, ".heading")
    browser.sees(MARKUP, ".log")
    same(browser.value("document.querySelectorAll('main img, main b').length"), 0)
    browser.check_console()


def test_a_personal_dashboard_shows_each_gpu_and_hides_what_is_empty(site):
    site.start(speed=1, single_user=True)
    tool = shutil.copy(SOURCE / "tests/peers/nvidia-smi", site.dir)
    (site.dir / "used-0").write_text("71680\n")
    (site.dir / "model").write_text(f"{MARKUP}\n")
    options = f"--socket {site.dir}/agent.sock --vault {site.dir}/vault --spool {site.dir}/spool"
    options += " --pool gpu=h100x8:auto:g"
    agent = [BUILD / "wafersim", *options.split(), "--platforms", SOURCE / "policies/platforms"]
    site.spawn("wafersim", "env", f"WAFER_RUN_NVIDIA_SMI={tool}", *agent)
    until(lambda: site.get("/systems")["total"] == 8)
    site.submit(program("sleep 999", name="train", queue="gpu"))
    browser = Browser(site, site.wafer("dashboard"))
    foreign = browser.sees("Other process", ".gpu").text
    assert "GPU 0" in foreign and "70 GiB of 80 GiB" in foreign and "<img" in foreign, foreign
    assert "GPU 1" in browser.sees("train", ".gpu").text
    links = browser.value("[...document.querySelectorAll('nav a')].map((link) => link.text)")
    same(links, ["Overview", "Jobs", "Usage"])
    browser.sees("Allocation of gpu", ".stat")
    browser.sees("Load of gpu", ".stat")
    browser.sees("train", ".gpu a").click()
    browser.has_mark("GPU memory over time; Attempt 1")
    plotted = f"{chart('GPU memory')}.data.datasets[0].data"
    same(browser.value(plotted)[-1]["y"], 2)  # GiB
    host_gib = site.get("/systems")["items"][0]["host_load"]["memory_bytes"] / 2**30
    same(browser.value(f"{chart('Memory')}.scales.y.ticks.at(-1).value"), host_gib)
    check_gpu_lines(browser)
    browser.check_console()
    site.wafer("cancel", "1")
    until(lambda: site.job(1)["state"] == "CANCELLED")


def test_the_inbox_identifies_each_request(site):
    site.start()
    site.submit(job())
    engineer = site.new_token(uid=ENGINEER)
    for seed in range(3):
        site.submit(job(600 + seed, data={"categories": ["personal"]}), token=engineer)
    browser = Browser(site, site.wafer("dashboard", uid=APPROVER))
    browser.sees("3", "nav a").click()
    assert re.match(r"2\s+Run job 3 .* 2\d{3},", browser.sees("Run job 3", "tr").text, re.DOTALL)  # expires in 300 days
    browser.sees("Grant", "tr:nth-child(2) button").click()
    browser.sees("Run job 3", "dialog")
    browser.press(Keys.ENTER)
    browser.sees("Approved", "tr:nth-child(3)")
    same([item["state"] for item in site.get("/approvals")["items"]], ["PENDING", "APPROVED", "PENDING"])
    browser.check_console()


def test_a_job_page_keeps_its_task_and_shows_marks_outside_the_curve(site):
    site.start()
    site.submit(job(array="0-1"))
    browser = Browser(site, site.wafer("dashboard").replace("/#", "/jobs/1#"))
    browser.sees("2 pending", "[aria-label=Summary]")
    browser.sees("small-gpt", "tr:nth-child(2) a").click()
    browser.act("Cancel job")
    browser.sees("Cancelled", "h1")
    same((browser.driver.current_url, site.job("1_1")["state"]), (f"{site.url}/jobs/1_0", "PENDING"))
    axis = """import('/static/chart.js').then(({ lineChart }) => {
        const { node, draw } = lineChart({ label: '', x: String, y: String }, new AbortController().signal);
        document.body.append(node);
        for (const x of [25, 30]) draw([{ data: [{ x: 10, y: 2 }, { x: 20, y: 1 }] }], [{ x: 5 }, { x }]);
        const { min, max } = Chart.getChart(node.firstChild).scales.x;
        return [min, max];
    })"""
    same(browser.value(axis), [5, 30])
    browser.check_console()


def test_details_log_search_comparison_and_roles(site):
    site.start(speed=1)
    site.add_systems()
    for loss in 3, 4:
        script = f"echo needle; seq 1500; for i in 1 2; do echo wafer: step=$i loss={loss}; done"
        site.submit(program(script, code={"commit": "0123456789" * 4, "dirty": True}))
    site.wafer("wait", "1", "2")
    browser = Browser(site, site.wafer("dashboard").replace("/#", "/jobs#"))
    for number in 1, 2:
        browser.sees("", f"[aria-label='Compare job {number}']").click()
    browser.sees("Compare 2 jobs", "main a").click()
    losses = "Chart.getChart(document.querySelector('canvas'))?.data.datasets.map((line) => line.data[1].y)"
    same(until(lambda: browser.value(losses)), [3, 4])
    browser.driver.get(f"{site.url}/jobs/1")
    for text in "internal", "Peak memory", "012345678901 with uncommitted changes":
        browser.sees(text, "[aria-label=Details]")
    for part in browser.sees("", "[aria-label='Loss by step']"), browser.sees("step=2", ".log div"):
        assert 0 < browser.value("arguments[0].getBoundingClientRect().bottom", part) < 720  # the first screen
    browser.sees("", "[aria-label='Search the log']").send_keys("NEEDLE", Keys.ENTER)
    browser.sees("needle", "[aria-label='Matching lines']")
    browser.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(site.dir)})
    browser.sees("Download", "button").click()
    until(lambda: (site.dir / "job-1.log").exists() and "needle" in (site.dir / "job-1.log").read_text())

    site.submit(job(data={"categories": ["personal"]}), token=site.new_token(uid=ENGINEER))
    site.wafer("approval", "deny", "1", uid=APPROVER)
    browser.driver.get(site.wafer("dashboard", uid=APPROVER).replace("/#", "/jobs/3#"))
    browser.sees("Approval denied")
    same(browser.value("document.querySelectorAll('main .heading button').length"), 0)
    browser.check_console()


def test_a_sweep_shows_each_metric_once_under_its_printed_name(site):
    site.start(speed=1)
    site.add_systems()
    site.submit(program("echo train_loss: 1.5 val_loss: 0.2$WAFER_ARRAY_INDEX val_acc: 0.9", name="sweep", array="1-2"))
    site.wafer("wait", "1")
    browser = Browser(site, site.wafer("dashboard"))
    browser.press("2")
    browser.sees("sweep", "tbody a").click()
    browser.sees("1_1, with val_loss 0.2100", "[aria-label=Summary]")
    titles = browser.value("[...document.querySelectorAll('th')].map((cell) => cell.textContent).join(' ')")
    same(re.findall(r"\w*(?:loss|acc)", titles), ["loss", "val_loss", "val_acc"])
    browser.check_console()


def test_a_sweep_is_summarised_sorted_and_compared_despite_a_diverged_run(site):
    site.start(speed=1)
    site.add_systems()
    script = """case $2 in 0) loss=2 ;; 1) loss=1.4e61 ;; 2) loss=0.5 ;; 3) echo '<b>no memory' >&2; exit 1 ;; esac
        echo wafer: step=1 loss=3; echo wafer: step=2 loss=$loss accuracy=0.$((9 - $2))"""
    spec = program(script, name="sweep", array="0-3", retry={"max": 0})
    spec["program"]["command"] += ["sweep", "--seed", "${WAFER_ARRAY_INDEX}"]
    site.submit(spec)
    site.wafer("wait", "1", status=1)
    browser = Browser(site, site.wafer("dashboard"))
    browser.sees("1 of 4 failed", "[aria-label^=Failed]")
    tomorrow = """import('/static/failures.js').then(async ({ failureCard, getFailed }) =>
        failureCard(await getFailed(), Date.now() + 25 * 3600e3, false))"""
    same(browser.value(tomorrow), False)
    browser.press("2")
    browser.sees("4 tasks", ".badge.red")
    browser.sees("sweep", "tbody a").click()
    browser.sees("sweep", "h1")
    same(browser.driver.title, "sweep · Array 1 · Waferd")
    browser.sees(f"1_3 · {site.job('1_3')['detail']}", "[aria-label=Summary]")
    browser.sees("1_2, with loss 0.5000", "[aria-label=Summary]")
    seeds = "[...document.querySelectorAll('tbody .mono')].map((cell) => cell.innerText.split(' ')[1]).join('')"
    for title, order in ("loss", "2013"), ("accuracy", "2103"), ("accuracy", "0123"):
        browser.sees(title, "main:not([aria-busy]) th a").click()
        until(lambda order=order: browser.value(seeds) == order)
    browser.sees("1_0, with accuracy 0.9000", "[aria-label=Summary]")

    browser.sees("Compare the best 3", "main a").click()
    browser.sees("Off the scale: 1_1")
    assert re.search(r"--seed 1\s+1.400e\+61", browser.sees("1_1", "tbody tr").text)
    scale = "Chart.getChart(document.querySelector('canvas')).scales.y"
    assert 3 <= browser.value(f"{scale}.max") <= 4
    for task in "1_0", "1_2":
        browser.sees("", f"[aria-label='Show job {task}']").click()
    until(lambda: browser.value(f"{scale}.type") == "logarithmic" and browser.value(f"{scale}.max") > 1e61)

    browser.driver.get(f"{site.url}/jobs/1_3")
    browser.sees("<b>no memory", "[aria-label='Why it ended'] pre")
    browser.check_console()


def test_a_page_requests_only_what_the_user_may_read(site):
    pool = {"name": "wafer", "platform": "cs3", "classes": ["internal", "confidential"]}
    site.start(speed=1, pools=[pool, {"name": "gpu", "platform": "h100x8"}])
    site.add_systems()
    for level in "internal", "confidential":
        site.submit(program("echo wafer: step=1 loss=3", data={"class": level}))
    site.wafer("wait", "1", "2")
    browser = Browser(site, site.wafer("dashboard", uid=APPROVER).replace("/#", "/jobs/2#"))
    browser.sees("", "[data-empty^='You may not read this log']")
    browser.driver.get(f"{site.url}/jobs?compare=1,2")
    browser.sees("(not readable)")
    same(browser.value("Chart.getChart(document.querySelector('canvas')).data.datasets[0].data[0].y"), 3)
    browser.check_console()

    site.wafer("data", "delete", "--yes", "1")
    browser = Browser(site, site.wafer("dashboard").replace("/#", "/jobs/1#"))
    browser.sees("", "[data-empty*=deleted]")
    same([event["text"] for event in site.json("audit", "ls")["items"] if event["kind"] == "REFUSED"], [])


def test_a_job_page_has_the_warnings_and_the_result_of_wafer_show(site):
    site.start(speed=1)
    site.add_systems()
    (site.dir / "out").mkdir()
    script = "echo iter 1: loss 3.0; echo iter 2: loss nan; echo w >out/model.pt"
    site.wafer("run", "--output-dir", "out", script)
    site.submit(program("true", name="quiet"))
    site.wafer("wait", "1", "2")
    until(lambda: site.job(1)["checkpoint"] and site.job(1)["checkpoint"]["verified"])
    shown, page = site.job(1), site.wafer("show", "1")
    assert any("not finite" in text for text in shown["warnings"]), shown
    assert "loss nan" in page and "3.0000" not in page, page

    browser = Browser(site, site.wafer("dashboard").replace("/#", "/jobs#"))
    browser.sees("2 jobs shown")
    assert "Warning" not in browser.sees("quiet", "tbody tr").text
    browser.sees("Warning", "tbody tr").find_element("css selector", "a").click()
    for text in shown["warnings"]:
        browser.sees(text, "[aria-label=Warnings]")
    browser.sees("NaN", ".stat")
    browser.sees(shown["outputs"]["text"], "[aria-label=Result]")
    browser.sees(f"wafer ckpt export {shown['checkpoint']['last_good_id']} DIR", "[aria-label=Result]")
    assert "Checkpoint" not in browser.sees("Job submitted", "[aria-label='Recent events']").text

    site.submit(job(), "?hold")
    browser.press("2")
    ids = "[...document.querySelectorAll('main:not([aria-busy]) td:nth-child(2)')].map((id) => id.innerText)"
    for order in ["3", "2", "1"], ["2", "1", "3"]:
        browser.sees("State", "main:not([aria-busy]) th a").click()
        until(lambda order=order: browser.value(ids) == order)
    browser.driver.get(site.wafer("dashboard", uid=APPROVER).replace("/#", "/jobs/1#"))
    browser.sees("not finite", "[aria-label=Warnings]")
    same(browser.value("document.querySelector('[aria-label=Result]')"), None)
    browser.check_console()


def test_a_job_page_says_what_a_crash_would_cost(site):
    site.start(speed=1)
    site.add_systems()
    site.wafer("run", "--detach", "--output-dir", "out", "echo wafer: step=1; sleep 999")
    until(lambda: site.job(1)["after_crash"])
    forecast = site.job(1)["after_crash"]

    browser = Browser(site, site.wafer("dashboard").replace("/#", "/jobs/1#"))
    browser.sees("starts from the beginning")
    browser.sees(forecast["text"])
    browser.sees(forecast["advice"])
    browser.check_console()
    site.wafer("cancel", "--now", "1")


def test_the_usage_page_has_a_bar_for_each_limit(site):
    quotas = "[{project: nlp, systems: 4, system_hours: {max: 500, window: 30d}}]"
    site.write("policies/scheduling.yaml", f"{{apiVersion: wafer/v1, kind: Scheduling, serial: 1, quotas: {quotas}}}")
    site.start()
    site.add_systems()
    site.submit(job(2 * 10**7, project="nlp"))
    browser = Browser(site, site.wafer("dashboard"))
    browser.sees("Usage", "nav a").click()
    browser.sees("nlp", "[aria-label='Usage by project'] td")
    browser.driver.refresh()
    row = browser.sees("1 of 4", "[aria-label=Quotas] tr")
    assert "of 500 in 30d" in row.text, row.text
    same(browser.value("arguments[0].querySelector('.meter span').style.width", row), "25%")
    browser.driver.get(site.wafer("dashboard", uid=ENGINEER).replace("/#", "/usage#"))
    assert "nlp" not in browser.sees("No usage").text
    browser.check_console()


def test_empty_and_error_states(site):
    site.start()
    link = site.wafer("dashboard")
    browser = Browser(site, site.url)
    browser.sees("wafer dashboard")
    browser.driver.get(link)
    browser.sees("No systems")
    assert "login" not in browser.driver.current_url
    browser.driver.get(link)
    browser.sees("earlier session", "main a").click()
    browser.sees("No systems")
    browser.press("3")
    browser.sees("Nothing to approve")
    browser.press("2")
    browser.sees("No jobs yet")
    site.stop()
    browser.sees("Cannot reach", "#problem")
    site.start(http=site.port)
    site.submit(job(array="0-59"))
    browser.sees("60 pending", "tr")
    browser.sees("small-gpt", "tbody a").click()
    browser.sees("Older", "main a").click()
    browser.sees("10 jobs shown")
    browser.sees("Log out", "button").click()
    browser.sees("wafer dashboard")
    same(site.json("token", "ls")["total"], 1)
    browser.driver.get(link)
    browser.sees("already used")
    browser.check_console()


def test_the_services_page_shows_replicas_and_only_to_those_who_may_see_them(site):
    site.start(speed=1, gateway={"listen": "127.0.0.1:1"})  # HAProxy is not started
    browser = Browser(site, site.wafer("dashboard"))
    browser.sees("Services", "nav a").click()
    browser.sees("No services")
    site.wafer("serve", "up", "chat", "--detach", "--model", SOURCE / "examples/config-8b.json")
    browser.sees("0 of 1 ready")
    browser.sees("Pending", "tbody tr")
    browser.sees("HAProxy is not running")
    browser.check_console()
    same(site.wafer("-o", "name", "serve", "ls", uid=ENGINEER), "")
    for command in ("serve", "down"), ("serve", "rollback"), ("token", "create", "--service"):
        site.wafer(*command, "chat", uid=ENGINEER, status=77)


def test_the_demo_cluster_is_busy_and_stops_on_a_signal(site):
    demo = site.spawn("demo", SOURCE / "scripts/demo-cluster", BUILD, site.dir / "demo")
    log = site.dir / "demo.log"
    until(lambda: "Ctrl-C" in log.read_text())
    assert "wafer: " not in log.read_text()
    browser = Browser(site, next(word for word in log.read_text().split() if "#login" in word))
    for bar in "blue", "planned", "violet":
        browser.sees("", f".bar.{bar}")
    demo.terminate()
    same(demo.wait(), 0)
    browser.sees("Cannot reach", "#problem")


run(globals())
