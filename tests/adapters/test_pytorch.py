"""The adapter for plain loops, with the real PyTorch on CPUs."""

import os
import shutil
import signal
import sys
import textwrap
import time
from pathlib import Path

from loop_case import (
    END_RANKS,
    EPOCHS,
    NESTED,
    NEXT,
    OFTEN,
    RANKS,
    RARELY,
    SAMPLERS,
    SHAPES,
    WHEEL,
    LoopCase,
    preempt,
    script,
)
from supervisor import RELEASED, crash, main, request_save

FILES = f"""os.makedirs('models', exist_ok=True)
{EPOCHS}    torch.save(1, f'models/{{epoch}}.pt'); open(f'models/{{epoch}}.png', 'w').close()
"""
OWN_RESUME = """
first = 0
if os.path.exists("last.pt"):
    saved = torch.load("last.pt"); first = saved["epoch"] + 1; model.load_state_dict(saved["model"])
for TARGET in waferd.resumable(ITEMS):
    at(epoch); train(); torch.save(dict(epoch=epoch, model=model.state_dict()), "last.pt")
"""


class Loops(LoopCase):
    def test_each_shape_survives_two_crashes_and_a_move(self):
        self.assert_shapes_survive(SHAPES)

    def test_a_sampler_with_its_own_generator_repeats_its_order(self):
        seeded = SAMPLERS + "loader = DataLoader(loader.dataset, 4, sampler=Seeded())"
        buckets = SAMPLERS + "loader = DataLoader(loader.dataset, batch_sampler=Buckets())"
        unnamed = SAMPLERS + "batches = iter(DataLoader(loader.dataset, batch_sampler=Buckets(8)))"
        unnamed += "\nfor n in waferd.resumable(range(8)):\n    at(n); step(next(batches))"
        changed = buckets + NEXT + "    loader.batch_sampler.count += n == 2"
        shapes = {"nested": seeded + NESTED, "next": seeded + NEXT, "changed": changed, "unnamed": unnamed}
        self.assert_shapes_survive(shapes)

    def test_it_reports_the_steps_the_loss_and_what_it_saves(self):
        first = self.attempt(EPOCHS, {4: crash}, variables=RARELY)
        self.assertEqual((first.field("saved", "step"), first.field("loaded", "total")), ([1], [6]))
        self.assertIn("the loop saves epoch, model, optimizer, and the random states", first.output)
        self.assertEqual(first.field("start", "call")[0][:24], "pytorch bdcf1118777611b9")  # a stored format
        second = self.attempt(EPOCHS, variables=RARELY)
        self.assert_exact(second, EPOCHS, 1)
        self.assertEqual((second.loaded, second.field("step", "step")[-1], self.saves()), ([1], 6, ["step-6"]))
        self.assertGreater(second.field("step", "loss")[0], 0)
        self.assertIn("first step after the restart equals", second.output)
        self.assert_exact(self.attempt(EPOCHS), EPOCHS, 6)  # as after a crash in the final evaluation

    def test_a_preemption_loses_no_item(self):
        for text, requested in (EPOCHS, 2), (NESTED, 2):
            self.job = self.new_job()
            first = self.attempt(text, {requested: preempt}, variables=RARELY)
            self.assertEqual((first.field("saved", "step"), first.hosts[0][-1]), ([1, 3], {"fact": "settled"}))
            second = self.attempt(text, variables=RARELY)
            self.assert_exact(second, text, 3)
            self.assertIn("first step after the restart equals", second.output)

    def test_it_saves_first_in_each_attempt_and_ahead_of_a_known_stop(self):
        def announce_stop():
            time.monotonic = lambda real=time.monotonic: real() + 1000  # the duration of this item
            Path(os.environ["WAFER_ADAPTER_DIR"], "stop-time").write_text(str(time.time() + 1500))

        self.attempt(EPOCHS, {1: crash}, variables=RARELY)
        second = self.attempt(EPOCHS, {3: announce_stop, 4: crash}, variables=RARELY)
        self.assertEqual(second.field("saved", "step"), [2, 4])

    def test_the_end_of_a_long_item_is_reported(self):
        def take_long():
            time.monotonic = lambda real=time.monotonic: real() + 2

        attempt = self.attempt(EPOCHS, {2: take_long, 3: crash}, variables=RARELY)
        self.assertEqual(attempt.field("step", "step")[-1], 3)

    def test_an_outer_item_saves_after_an_inner_save(self):
        slow = "sys.modules['waferd_adapters.pytorch_trainer'].QUIET_SECONDS = 9"
        self.assertEqual(self.attempt(slow + NESTED, variables=RARELY).field("saved", "step"), [1, 4, 12])

    def test_inner_loops_give_the_total(self):
        text = NESTED.replace("i, batch in waferd.resumable(enumerate(loader))", "batch in waferd.resumable(loader)")
        text = text.replace("at(epoch * 4 + i)", "i = int(optimizer.state[model[0].bias].get('step', 0)); at(i)")
        self.attempt(text, {6: crash})
        second = self.attempt(text)
        self.assert_exact(second, text, 6)
        self.assertEqual(
            (second.warnings, second.facts("step")[-1]["step"], second.facts("step")[-1]["total"]), ("", 12, 12)
        )

    def test_a_loop_is_known_after_an_edit_and_beside_another(self):
        text = EPOCHS + EPOCHS.replace("at(epoch)", "at(epoch + 6)")
        self.attempt(text, {8: crash})
        second = self.attempt("import os\nif os.sep == '':\n    pass  # a new waferd.resumable()\n" + text)
        self.assert_exact(second, text, 8)

    def test_a_skipped_loop_does_not_give_its_save_to_the_next(self):
        text = "if 'SKIP' not in os.environ:\n" + textwrap.indent(EPOCHS, " ") + "at(9)\n" + EPOCHS
        self.attempt(text, {9: crash})
        self.assertEqual(self.attempt(text, variables={"SKIP": "1"}).value["passed"], [9, *range(6)])

    def test_an_unseeded_split_repeats(self):
        self.attempt(EPOCHS, {3: crash}, seed="")
        second = self.attempt(EPOCHS, seed="")
        self.assertEqual((second.loaded, second.warnings), ([3], ""))

    def test_a_save_that_does_not_fit_skips_nothing(self):
        rows = {
            "made .*x": ("x += np.random.default_rng().random()\n" + EPOCHS, None),
            "made model": (EPOCHS, "model[3] = nn.Linear(4, 2)\n" + EPOCHS),
            "it has 2 items": (EPOCHS, EPOCHS.replace("range(6)", "[0, 1]")),
            "its items differ": (EPOCHS, EPOCHS.replace("range(6)", "[0, 2, 1, 3]")),
            "its first item": (EPOCHS.replace("range(6)", "iter(range(6))"), EPOCHS.replace("range(6)", "iter([1])")),
        }
        for reason, (before, after) in rows.items():
            self.job = self.new_job()
            self.attempt(before, {3: crash})
            second = self.attempt(after or before)
            self.assertRegex(second.warnings, f"^the training starts from zero, because .*{reason}")
            self.assertEqual((second.loaded, second.value["passed"][0]), ([0], 1 if "first" in reason else 0))

    def test_a_misfit_holds_after_an_hour(self):
        self.attempt(EPOCHS, {3: crash})
        self.job.record = [line.replace('"seconds": ', '"seconds": 400') for line in self.job.record]
        held = self.attempt(EPOCHS.replace("range(6)", "[0, 1]"), status=1)
        self.assertRegex(held.field("hold", "text")[0], "discard 1.1 hours .* it has 2 items")
        self.assertEqual(self.attempt(EPOCHS).loaded, [3])

    def test_another_command_continues_only_in_another_job(self):
        self.attempt(EPOCHS, {3: crash}, words=["--out", "runs/20260131-1200"])
        self.assertEqual(self.attempt(EPOCHS, {4: crash}, words=["--out", "runs/20260131-1307"]).loaded, [3])
        self.assertIn("its command differs", self.attempt(EPOCHS, words=["--rate", "2"]).warnings)
        longer = self.attempt(EPOCHS.replace("6", "8"), words=["--epochs", "8"], variables={"WAFER_JOB_ID": "2"})
        self.assertEqual(longer.value["passed"], [6, 7])

    def test_a_restart_keeps_the_first_range(self):
        rows = [
            ("epoch", "range(first, first + 6)"),
            ("epoch", "range(6 - first)"),
            ("epoch", "tqdm(range(first, first + 6))"),
            ("n, epoch", "enumerate(range(first, first + 6), 1)"),
            ("n, epoch", "enumerate(tqdm(range(first, first + 6)))"),
            ("n, epoch", "tqdm(enumerate(range(first, first + 6)), disable=True)"),
        ]
        for target, items in rows:
            self.job, text = self.new_job(), OWN_RESUME.replace("TARGET", target).replace("ITEMS", items)
            self.attempt(text, {2: crash})
            self.attempt(text, {4: crash})
            last = self.attempt(text)
            self.assertEqual((last.value["passed"], last.warnings), ([4, 5], ""), items)
            self.assertIn("the loop uses range(0, 6)", last.output)
            self.assert_exact(last, text, 4)

    def test_another_job_has_its_own_end_and_keeps_it(self):
        text = OWN_RESUME.replace("TARGET", "epoch").replace("ITEMS", "range(first, first + 3)")
        self.attempt(text)
        self.attempt(text, {4: crash}, variables={**OFTEN, "WAFER_JOB_ID": "2"})
        self.assertEqual(self.attempt(text, variables={"WAFER_JOB_ID": "2"}).value["passed"], [4, 5])

    def test_a_save_that_does_not_fit_leaves_the_script_its_range(self):
        text = OWN_RESUME.replace("TARGET", "epoch").replace("ITEMS", "tqdm(range(first, 4))")
        self.attempt(text, {2: crash})
        second = self.attempt(text.replace("for epoch", "model[3] = nn.Linear(4, 2)\nfor epoch"))
        self.assertEqual((second.loaded, second.value["passed"]), ([0], [2, 3]))

    def test_a_sweep_that_skips_its_finished_command_trains_the_next(self):
        for pool in "", "other":
            self.job = self.new_job()
            self.attempt(EPOCHS, words=["--fold", "0"])
            second = self.attempt(EPOCHS, words=["--fold", "1"], variables={"WAFER_POOL": pool})
            self.assertEqual(second.value["passed"], list(range(6)))

    def test_finished_loops_survive_a_move_to_another_directory(self):
        text = "for fold in range(2):\n" + textwrap.indent(EPOCHS.replace("at(epoch)", "at(fold * 6 + epoch)"), " ")
        self.attempt(text, {8: crash})
        self.job.move()
        self.attempt(text, {10: crash}, variables={**OFTEN, "WAFER_POOL": "other"})
        self.assert_exact(self.attempt(text, variables={"WAFER_POOL": "other"}), text, 10)

    def test_a_skipped_fold_keeps_its_save(self):
        text = "for fold in range(int(os.environ['FIRST']), 2):\n" + textwrap.indent(EPOCHS, " ")
        text = text.replace("at(epoch)", "at(fold * 6 + epoch)")
        self.attempt(text, {6: crash}, variables={"FIRST": "0"})
        self.assertEqual(self.attempt(text, variables={"FIRST": "1"}).value["passed"], list(range(6, 12)))

    def test_a_damaged_save_gives_way_to_the_one_before(self):
        self.attempt(EPOCHS, {3: crash})
        next(self.job.home.glob("private/waferd-loop/*/step-3/*.pt")).write_text("damaged")
        for _ in range(2):
            self.assertEqual(len(self.attempt(EPOCHS, status=1).facts("refused")), 1)
        self.assert_exact(self.attempt(EPOCHS), EPOCHS, 2)

    def test_a_resume_without_needed_state_holds_the_job(self):
        text = "batches = itertools.cycle(list(loader))\n" + EPOCHS.replace("train()", "step(next(batches))")
        first = self.attempt(
            text.replace("at(epoch); step(next(batches))", "step(next(batches)); at(epoch)"), {3: crash}
        )
        self.assertIn("cannot save batches", first.warnings)
        self.assertIn("cannot save batches, and its first step now differs", self.attempt(text, status=1).hold)
        self.assertEqual(self.attempt(text, variables=RELEASED).loaded, [3])
        hooked = EPOCHS + "    model.register_forward_hook(lambda *words: None)"
        self.job = self.new_job()
        self.assertIn("cannot save model.hooks", self.attempt(hooked).warnings)

    def test_a_loop_without_an_optimizer_does_not_repeat_its_input(self):
        text = "rows = (n for n in range(6))\nfor n in waferd.resumable(range(6)):\n"
        text += "    at(n); result = [result, next(rows)]"
        self.attempt(text, {3: crash})
        self.assertIn("cannot save rows, and would read that input again", self.attempt(text, status=1).hold)
        self.assertEqual(self.attempt(text, variables=RELEASED).loaded, [3])

    def test_an_iterator_that_the_loop_does_not_read_in_sequence_holds_nothing(self):
        opens = "open('in', 'w').write('abcdef'); rows = open('in', 'rb')"
        for setup, item in (
            ("rows = iter('abcdef'); table = list(rows)", "table[n]"),
            (opens, "rows.seek(n), rows.read(1)[0]"),
            ("import sqlite3; rows = sqlite3.connect(':memory:').cursor()", "rows.execute('select 1') and next(rows)"),
        ):
            text = f"{setup}\nfor n in waferd.resumable(range(6)):\n    at(n); result = [result, {item}]"
            self.assert_resumes(text, "^the loop cannot save rows|^$")

    def test_a_finished_loop_needs_its_input_no_more(self):
        text = "rows = (n for n in range(6))\nfor n in waferd.resumable(range(6)):\n"
        text += "    result = [result, next(rows)]\nat(6)"
        self.attempt(text, {6: crash})
        self.assertEqual(self.attempt(text).loaded, [6])

    def test_an_equal_step_is_reported_only_if_nothing_speaks_against_it(self):
        late = "numbers = itertools.count()\n" + EPOCHS.replace("at(epoch); train()", "train(); at(epoch)")
        self.attempt(late, {3: crash})
        self.assertNotIn("equals", self.attempt(late).output)
        self.job = self.new_job()  # the attempt of the save has made no further step
        self.attempt(EPOCHS, {3: crash})
        self.attempt(EPOCHS + "    at(9)", {9: crash})
        self.assertNotIn("equals", self.attempt(EPOCHS).output)

    def test_another_loss_is_another_step(self):
        text = "for n in waferd.resumable(range(3)):\n (model(x).sum() + ADDED).backward(); optimizer.step(); at(n)"
        self.attempt(text.replace("ADDED", "0"), {2: crash})
        self.assertIn("first step after the restart differs", self.attempt(text.replace("ADDED", "9")).warnings)

    def test_other_items_hold_the_job(self):
        text = EPOCHS.replace("range(6)", "iter(map(int, os.environ['ORDER']))")
        self.attempt(text, {3: crash}, variables={**OFTEN, "ORDER": "012345"})
        self.assertIn("items differ", self.attempt(text, variables={"ORDER": "021345"}, status=1).hold)
        resumed = self.attempt(text, words=["--other"], variables={"ORDER": "021345", "WAFER_JOB_ID": "2"})
        self.assertIn("items differ", resumed.warnings)

    def test_a_librarys_object_that_does_not_fit_holds_the_job(self):
        text = "import json; json.World = type('World', (), {'__module__': 'json'}); world = json.World()\n"
        part = "world.part = json.World(); world.part.count = 0\n"
        self.attempt(text + part + EPOCHS + "    world.part.count += 1", {3: crash})
        self.assertIn("state of world does not fit", self.attempt(text + EPOCHS, status=1).hold)

    def test_persistent_workers_do_not_hold_the_job(self):
        text = """
            noisy = lambda rows: [each + torch.rand(1) for each in torch.utils.data.default_collate(rows)]
            options = dict(num_workers=1, persistent_workers=True, multiprocessing_context="fork")
            loader = DataLoader(loader.dataset, 4, collate_fn=noisy, **options)
            for epoch in waferd.resumable(range(6)):
                train(); at(epoch)"""
        self.attempt(text, {3: lambda: 1 / 0}, status=1)
        self.assertIn("first step after the restart differs", self.attempt(text).warnings)

    def test_new_arguments_for_a_finished_loop_hold_the_job(self):
        self.attempt(EPOCHS, words=["--fold", "0"])
        held = self.attempt(EPOCHS, words=["--fold", "1"], variables={"WAFER_JOB_ID": "2"}, status=1)
        self.assertIn("does not train with its new arguments", held.hold)

    def test_another_rate_holds_within_one_job(self):
        text = "optimizer.param_groups[0]['lr'] = np.random.default_rng().random()\n" + EPOCHS
        self.attempt(text, {3: crash})
        self.assertRegex(self.attempt(text, status=1).hold, "set optimizer.param_groups.0.lr differently")
        self.assertEqual(self.attempt(text, variables={"WAFER_JOB_ID": "2"}).warnings, "")

    def test_a_rate_that_the_save_replaces_gives_no_warning(self):
        text = "optimizer.param_groups[0]['lr'] /= 1 + os.path.exists('last.pt')\n"
        self.assert_resumes(text + EPOCHS + "    optimizer.param_groups[0]['lr'] /= 2; torch.save(0, 'last.pt')")

    def test_data_from_another_process_gives_a_warning(self):
        simulator = "type('Simulator', (), {'__module__': 'json'})"
        for source in "mp.Queue()", "mp.SimpleQueue()", "mp.Pipe()[0]", "json.Simulator(); source.pipe = mp.Pipe()":
            text = f"import json, multiprocessing as mp; json.Simulator = {simulator}\nsource = {source}\n{EPOCHS}"
            second = self.assert_resumes(text, "^the loop cannot save source;.* another process")
            self.assertNotIn("equals", second.output)
        self.assert_resumes("import multiprocessing as mp; lock, sink = mp.Lock(), mp.Pipe(False)[1]\n" + EPOCHS)

    def test_a_generator_gives_no_warning_if_only_the_loops_items_read_it(self):
        text = "rows = (n for n in range(12))\nfor n, pair in waferd.resumable(enumerate(zip(rows, rows))):\n"
        text += "    at(n); result = [result, pair]"
        self.assert_resumes(text)
        self.job = self.new_job()
        self.assertIn("cannot save rows", self.attempt(text + "; next(rows)").warnings)

    def test_a_model_of_another_framework_skips_the_saves_until_pytorch_trains(self):
        text = "class Module: __module__ = 'equinox'\nnet = Module()\n" + EPOCHS.replace("train", "epoch and train")
        attempt = self.attempt(text)
        self.assertRegex(attempt.warnings, "only PyTorch's models, and not net; .*JAX and Keras")
        self.assertEqual(attempt.field("saved", "step"), [2, 3, 4, 5, 6])

    def test_the_audit_hook_outlasts_its_module(self):
        text = "hooks = vars(sys.modules['waferd_adapters.loop_hooks']); hooks.update(dict.fromkeys(hooks))\n"
        self.assertEqual(self.attempt(text + "result = open('late', 'w').write('a')").value["result"], 1)

    def test_some_loops_run_on_without_saves(self):
        sharded = """
            torch.distributed.init_process_group("gloo", store=torch.distributed.HashStore(), rank=0, world_size=1)
            import torch.distributed.fsdp
            other = torch.distributed.fsdp.fully_shard(nn.Linear(2, 2))
        """
        body = "\n    at(epoch); train()"
        epochs = "def epochs():\n for n in waferd.resumable(range(6)): yield n\n"
        full = "import shutil; shutil.disk_usage = lambda _: shutil._ntuple_diskusage(9, 9, 0)\n"
        rows = {
            "must come right after": "for epoch, _ in enumerate(waferd.resumable(range(6))):" + body,
            "in a generator": epochs + "for epoch in epochs():" + body,
            "other is sharded.*own checkpoints": textwrap.dedent(sharded) + EPOCHS,
            "lazy.weight is of a lazy module": "lazy = nn.LazyLinear(1)\n" + EPOCHS,
            "it creates it": "it = None\n" + EPOCHS + "    it = it or iter([])",
            "the disk lacks room": full + EPOCHS,
            "No space left": "def full(*words): raise OSError(28, 'full')\nos.fsync = full\n" + EPOCHS,
        }
        for reason, text in rows.items():
            self.job = self.new_job()
            attempt = self.attempt(text, variables={**OFTEN, "GLOO_SOCKET_IFNAME": "lo"})
            self.assertEqual((len(attempt.facts("warning")), self.saves()), (1, []), attempt.warnings)
            self.assertRegex(attempt.warnings, reason)
            self.assertEqual(attempt.value["passed"], list(range(6)))

    def test_finished_loops_leave_room_on_the_disk(self):
        text = "import shutil; shutil.disk_usage = lambda _: shutil._ntuple_diskusage(9, 9, 10**6)\n"
        text += "for fold in range(12):\n for n in waferd.resumable(range(1)): large = torch.ones(50_000)"
        warnings = self.attempt(text).warnings
        self.assertRegex(warnings, "lacks room\n.*wrap the loop around these loops")
        self.assertEqual(len(self.saves()), 3)

    def test_a_loop_that_cannot_save_does_not_delay_a_stop(self):
        attempt = self.attempt("it = None\n" + EPOCHS + "    it = it or iter([])", {2: request_save})
        self.assertEqual(len(attempt.facts("settled")), 1)

    def test_a_stop_flag_is_not_saved(self):
        text = """
            import signal
            stops = []
            signal.signal(signal.SIGTERM, lambda *words: stops.append(1))
            for epoch in waferd.resumable(range(6)):
                if stops:
                    break
                at(epoch); train()"""
        self.attempt(text, {2: lambda: signal.raise_signal(signal.SIGTERM)})
        self.assert_exact(self.attempt(text), text, 2)

    def test_nan_weights_are_no_save(self):
        attempt = self.attempt(EPOCHS + "    if epoch == 2: model[0].bias.data += float('nan')")
        self.assertEqual((len(attempt.facts("diverged")), self.saves()), (1, ["step-1", "step-2"]))

    def test_an_exception_of_the_body_is_the_scripts(self):
        attempt = self.attempt(EPOCHS + "    1 / (epoch - 2)", status=1)
        self.assertEqual(
            (attempt.output.splitlines()[-1], self.saves()),
            ("ZeroDivisionError: division by zero", ["step-1", "step-2"]),
        )

    def test_the_files_in_tmpdir_come_back(self):
        text = "import safetensors.torch; os.chdir(os.environ['TMPDIR'])\n" + FILES
        text += "    safetensors.torch.save_file({'x': x}, f'models/{epoch}.safetensors')\n"
        text += "    with open('log.csv', 'a') as log: print(epoch, file=log)\n"
        text += "result = sorted(os.listdir('models')), open('log.csv').read().split()"
        for at in {2: crash}, {4: crash}, None:
            scratch = self.directory / f"tmp{self.job.count}"
            scratch.mkdir()
            last = self.attempt(text, at, variables={**OFTEN, "TMPDIR": str(scratch)}, words=[f"{scratch}/data"])
            shutil.rmtree(scratch)
        names = [f"{epoch}.{suffix}" for epoch in range(6) for suffix in ("png", "pt", "safetensors")]
        self.assertEqual((last.value["result"], last.loaded, last.warnings), ([names, list("012345")], [4], ""))

    def test_a_loop_repeats_the_items_whose_files_are_lost_but_only_once(self):
        text = FILES.replace("\n", "; torch.save(0, 'models/99.pt'); open('models/99.png', 'w').close()\n", 1)
        for at, first in ({3: crash}, 0), ({4: crash}, 0), (None, 4):
            shutil.rmtree(self.job.home / "models", ignore_errors=True)
            attempt = self.attempt(text, at)
            self.assertEqual(attempt.loaded, [first])
            self.assertRegex(attempt.warnings, "from zero, because the files" if self.job.count == 2 else "^$")
        self.assertEqual(len(os.listdir(self.job.home / "models")), 14)

    def test_other_missing_files_cost_no_training(self):
        rotated = FILES + "    os.system(f'mkdir -p c{epoch}; rm -rf c{epoch - 2} models/{epoch - 2}.pt')\n"
        rotated += "    torch.save(1, f'c{epoch}/model.pt'); at(epoch + 10)"
        stamped = "models = os.urandom(6).hex()\n" + FILES.replace("'models'", "models").replace("models/", "{models}/")
        cleared = "import shutil; shutil.rmtree('out')\n" + FILES.replace("models", "out/models")
        for text, at, directory, count in (rotated, 13, "'models'", 8), (stamped, 3, "models", 12):
            self.job = self.new_job()
            self.attempt(text, {at: crash})
            last = self.attempt(f"{text}\nresult = len(os.listdir({directory}))")
            self.assertEqual((last.loaded, last.warnings, last.value["result"]), ([3], "", count))
        self.job = self.new_job()
        self.attempt(cleared, {3: crash})
        self.job.back_up()
        self.assertEqual((self.attempt(cleared).loaded, len(self.job.names("models/*"))), ([3], 12))
        shutil.rmtree(self.job.backup)
        for change in {"WAFER_JOB_ID": "2"}, {"WAFER_POOL": "other"}:
            self.assertIn("are missing after the restart", self.attempt(cleared, variables=change, status=1).hold)
        resumed = self.attempt(cleared, variables={"WAFER_JOB_ID": "2", **RELEASED})
        self.assertEqual((resumed.loaded, resumed.warnings[:30]), ([6], "some files that the loop wrote"))

    def test_the_optimizer_follows_its_parameters_to_another_device(self):
        text = """
            model = nn.Linear(3, 1, device=os.environ["DEVICE"]); optimizer = torch.optim.Adam(model.parameters())
            flat = lambda state: None
            for epoch in waferd.resumable(range(3)):
                at(epoch); model(x.to(model.weight.device)).sum().backward(); optimizer.step()
            result = {name: str(each.device) for name, each in optimizer.state[model.weight].items()}"""
        options = {"WAFER_ADAPTER_IGNORE_NAN": "1", **OFTEN}
        self.attempt(text, {2: crash}, variables={"DEVICE": "cpu", **options})
        value = self.attempt(text, variables={"DEVICE": "meta", **options}).value
        self.assertEqual(
            (value["passed"], value["result"]), ([2], {"step": "cpu", "exp_avg": "meta", "exp_avg_sq": "meta"})
        )

    def test_a_long_item_gets_advice_under_a_maximal_interval(self):
        attempt = self.attempt(EPOCHS, variables={"WAFER_ADAPTER_INTERVAL_US": "1"})
        self.assertEqual(attempt.field("saved", "step"), [1, 2, 3, 4, 5, 6])
        self.assertIn("wrap the loop over the batches", attempt.warnings)

    def test_two_ranks_resume_exactly(self):
        text = RANKS + NESTED + END_RANKS
        self.attempt(text, {6: crash}, ranks=2)
        self.assertEqual(
            self.attempt(text, {9: preempt}, ranks=2, status=None).facts("settled", 1), [{"fact": "settled"}]
        )
        last = self.attempt(text, ranks=2)
        self.assert_exact(last, text, 10, ranks=2)
        self.assertEqual(last.warnings, "")
        self.assertIn("its save is of 2 ranks", self.attempt(NESTED).warnings)

    def test_a_misfit_of_one_rank_is_one_of_all(self):
        text = RANKS + "x += np.random.default_rng().random() * torch.distributed.get_rank()\n" + EPOCHS + END_RANKS
        self.attempt(text, {3: crash}, ranks=2)
        self.assertEqual([value["passed"][0] for value in self.attempt(text, ranks=2).values], [0, 0])

    def test_the_package_gets_the_function_or_warns(self):
        old = self.directory / "old"
        old.mkdir()
        (old / "waferd.py").write_text("submit = 'old'")
        text = EPOCHS + "result = waferd.submit"
        sys.path.append(str(old))
        self.addCleanup(sys.path.remove, str(old))
        attempt = self.attempt(text)
        self.assertEqual((attempt.value["result"], self.saves()), ("old", ["step-6"]))
        sys.path[-1:] = [WHEEL, str(old)]
        self.addCleanup(sys.path.remove, WHEEL)
        self.assertIn("submit it with --framework pytorch", self.job.run(script, EPOCHS, adapted=False).output)


main()
