"""The adapter for plain loops on a CUDA device: a real GPU, or the stand-in of tests/cuda."""

import sys
import textwrap
import unittest

import torch
from loop_case import EPOCHS, NESTED, OFTEN, SHAPES, LoopCase, script
from supervisor import crash, main

needs_two = unittest.skipIf(torch.cuda.device_count() < 2, "it needs two GPUs")
needs_stand_in = unittest.skipIf("fake_cuda" not in sys.modules, "it needs the counters of the stand-in device")
NO_GPU = {**OFTEN, "WAFERD_TEST_DEVICE": "cpu", "CUDA_VISIBLE_DEVICES": ""}
LATER = {**OFTEN, "WAFERD_TEST_DEVICE": "cpu"}  # the common set-up leaves CUDA uninitialized
NET = """
class Net(nn.Linear):
    def forward(self, x):
        y = super().forward(x)
        return y * 0 if y.isnan().any() else y
"""
WRAPPER = """
class Scaled(torch.Tensor):
    def __new__(cls, codes, scale):
        self = torch.Tensor._make_wrapper_subclass(cls, codes.shape, device=codes.device)
        self.codes, self.scale = codes, scale
        return self
    __torch_function__ = torch._C._disabled_torch_function_impl
    __tensor_flatten__ = lambda self: (["codes"], self.scale)
    __tensor_unflatten__ = staticmethod(lambda parts, scale, *layout: Scaled(parts["codes"], scale))
    @classmethod
    def __torch_dispatch__(cls, function, types, words, options=None):
        if function is not torch.ops.aten.detach.default:
            raise NotImplementedError(function)
        return Scaled(words[0].codes, words[0].scale)
codes = lambda: torch.ones(4, dtype=torch.int8, device=device)
"""
# The set-up, and the body of a loop. Each drops a tensor of 4 MB before it needs twice as much.
DROPPED = {
    "a graph": ("out = (big() * model[3].bias).sum()", "out = 0"),
    "a module": ("teacher = nn.Linear(1000, 1000).cuda()", "if not epoch: del teacher"),
    "containers": ("model.cache = {'a': [(big(), 1)]}", "model.cache = {}"),
    "a library's object": ("prior = torch.distributions.Normal(big(), 1)", "prior = None"),
    "an inner loop": ("", "logits = big()\n        for _ in waferd.resumable(range(2)): logits = None; big()"),
    "a saved gradient": ("w = big().requires_grad_()", "w.grad = None; w.grad = big()"),
}


class Loops(LoopCase):
    def test_each_shape_survives_two_crashes_and_a_move(self):
        self.assert_shapes_survive(SHAPES)

    def test_a_tensor_passes_through_several_parts_of_the_buffer(self):
        text = f"large = torch.arange(2_500_000.0, device=device)\n{EPOCHS}    large += 1\n"
        text += "result = torch.equal(large.cpu(), torch.arange(6.0, 2_500_006.0))"
        self.attempt(text, {3: crash})
        second = self.attempt(text)
        self.assertTrue(second.value["result"] and second.loaded[0] >= 2, second.output)

    def test_compiled_code_resumes(self):
        compiled = (
            "model = torch.compile(Net(3, 1).cuda()); optimizer = torch.optim.SGD(model.parameters(), 0.1, 0.9)\n"
        )
        log = self.assert_resumes(NET + compiled + "optimizer.step = torch.compile(optimizer.step)\n" + EPOCHS).output
        self.assertIn("the loop saves epoch, model, optimizer,", log)
        self.assertNotIn("differently", log)
        module = f"open('nets.py', 'w').write({'from torch import nn' + NET!r}); sys.path.append(os.getcwd())\n"
        self.assert_resumes(module + "from nets import Net\n" + compiled + NESTED)

    def test_the_peak_memory_is_that_of_a_plain_run(self):
        for name, (setup, body) in DROPPED.items():
            text = f"big = lambda: torch.ones(10**6, device=device)\ndef main():\n    {setup}\n"
            text += f"    for epoch in waferd.resumable(range(3)):\n        at(epoch)\n        {body}\n"
            text += "        big().repeat(2); result.append(torch.cuda.max_memory_allocated())\nresult = []; main()"
            self.job, plain = self.new_job(), self.plain(script, text, wheel=True)["result"]
            self.attempt(text, {2: lambda: 1 / 0}, status=1)
            second = self.attempt(text)
            self.assertEqual((second.value["passed"], second.warnings), ([2], ""), name)
            self.assertLess(max(second.value["result"]), 1.02 * max(plain), name)

    def test_a_frozen_model_that_the_loop_will_drop_is_not_saved(self):
        self.attempt(f"teacher = nn.Linear(400, 400).cuda()\n{EPOCHS}    if epoch == 4: del teacher", {3: crash})
        self.assertLess(next(self.job.home.glob("private/waferd-loop/*/step-3/*.pt")).stat().st_size, 200_000)

    def test_the_random_numbers_continue_if_the_loop_first_uses_the_gpu(self):
        self.assert_resumes(
            f"result = []\n{EPOCHS}    result.append(torch.randn(1, device='cuda').item())", variables=LATER
        )

    @needs_two
    def test_the_random_numbers_of_another_gpu_continue(self):
        self.assert_resumes(EPOCHS, variables={**OFTEN, "WAFERD_TEST_DEVICE": "cuda:1"})

    @needs_two
    def test_a_loop_moves_from_two_gpus_to_one(self):
        text = "torch.cuda.set_device(torch.cuda.device_count() - 1); model.cuda(); sums = []\n" + EPOCHS
        text += "    sums.append(model[0].bias.detach() * 1)\nresult = torch.stack(sums).tolist()"
        self.attempt(text, {3: crash})
        self.assert_exact(self.attempt(text, variables={**OFTEN, "CUDA_VISIBLE_DEVICES": "0"}), text, 3)

    def test_the_loop_may_move_its_model_to_the_gpu(self):
        text = "model.cpu()\n" + EPOCHS.replace("train()", "model.to(device); train()")
        text += "result = model.eval()(x.to(device)).tolist()"
        self.assert_resumes(text)
        self.assert_exact(self.attempt(text), text, 6)
        self.job = self.new_job()
        self.attempt(text, {3: crash}, variables=NO_GPU)
        self.assertEqual(self.attempt(text).value["passed"], [3, 4, 5])

    def test_new_tensors_follow_a_move_to_the_gpu_and_back(self):
        text = """
            there, here, mean, total = [], [], 0, None
            compiled = torch.compile(lambda a, b: a * 0.5 + b); carried = 0
            for epoch in waferd.resumable(range(6)):
                at(epoch); train(); row = torch.full((2,), float(epoch), device=device)
                there.append(row); here.append(row.cpu().clone()); mean = 0.5 * mean + row; torch.cat(here).numpy()
                if not epoch: total, best = torch.zeros(2, 2, device=device), copy.deepcopy(model).eval()
                total[1].add_(row); torch.save(here, "here.pt"); carried = compiled(carried, row)
                if epoch > 2: torch.stack(there); best(x.to(device))
            result = [each.tolist() for each in (torch.stack(there), mean, total, carried, *torch.load("here.pt"))]"""
        self.attempt(text, {2: crash}, variables=NO_GPU)
        self.attempt(text, {3: crash})
        self.attempt(text, {5: crash})
        last = self.attempt(text, variables=NO_GPU).value
        self.assertEqual((last["passed"], last["result"]), ([5], self.plain(script, text, wheel=True)["result"]))

    def test_the_rounding_of_another_gpu_only_warns(self):
        text = "features = torch.linspace(-1, 1, 50, device=device) + float(os.environ.get('ERROR', 0))\n" + EPOCHS
        rows = [
            (OFTEN, "0.019", 3, "features with other values"),
            (OFTEN, "0.021", 0, "zero"),
            (NO_GPU, "0.01", 0, "zero"),
        ]
        for variables, error, first, warning in rows:
            self.job = self.new_job()
            self.attempt(text, {3: crash}, variables=variables)
            second = self.attempt(text, variables={**variables, "ERROR": error})
            self.assertEqual((second.loaded, warning in second.warnings), ([first], True))

    def test_the_overwritten_outputs_of_a_cuda_graph_end_nothing(self):
        text = """
            both = lambda a: (model[0](a), model[0](a).square().mean())
            expire = sys.modules["fake_cuda"].expire if "fake_cuda" in sys.modules else None
            both = both if expire else torch.compile(both, mode="reduce-overhead")
            def validate():
                with torch.no_grad(): both(x.cuda())
                if expire: expire(logits); expire(loss)
            for epoch in waferd.resumable(range(3)):
                for i in waferd.resumable(range(2)):
                    at(epoch * 2 + i); optimizer.zero_grad(); logits, loss = both(x.cuda()); loss.backward()
                    validate(); optimizer.step()"""
        self.assert_resumes(text)

    def test_the_gradients_stay_in_their_memory_unless_the_loop_replaces_them(self):
        text = "buffer = torch.zeros(8).cuda(); model[0].bias.grad = buffer[4:]\n"
        self.assert_resumes(text + EPOCHS.replace("train()", "buffer.normal_(); optimizer.step()"))
        self.assert_resumes(f"train(); first = model[3].bias.grad\n{EPOCHS}result = first.item()")

    @needs_stand_in
    def test_the_capture_of_a_graph_is_not_disturbed(self):
        text = """
            import fake_cuda; optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for epoch in waferd.resumable(range(1)):
                model(x.cuda()).sum().backward(); torch.cuda.is_current_stream_capturing = lambda: True
                result = -fake_cuda.counters()["waits"]; optimizer.step(); result += fake_cuda.counters()["waits"]"""
        self.assertEqual(self.attempt(text).value["result"], 0)

    def test_quantized_tensors_and_attributes_are_saved(self):
        text = """
            frozen, old, plain = nn.Linear(1, 1), Scaled(codes(), 1), codes()
            frozen.weight = nn.Parameter(Scaled(codes(), 2), False)
            for epoch in waferd.resumable(range(6)):
                at(epoch); frozen.to(device)
                if not epoch: new, marked = Scaled(codes(), 3), codes(); marked.count = plain.count = 0
                old.codes += 1; new.codes += 2; marked.count += 1; plain.count += 1
            result = old.codes.tolist(), new.codes.tolist(), new.scale, new.is_cuda, marked.count, plain.count"""
        self.assert_resumes(WRAPPER + textwrap.dedent(text))

    def test_a_paged_state_gets_paged_memory(self):
        text = """
            library = sys.modules["bitsandbytes.functional"] = type(sys)("functional")
            def get_paged(*shape, dtype, device):
                out = library.last = torch.zeros(shape, dtype=dtype)
                out.is_paged, out.page_deviceid = True, device.index
                return out
            library.get_paged = get_paged
            for epoch in waferd.resumable(range(6)):
                at(epoch); state = state.add_(1) if epoch else get_paged(2, dtype=torch.uint8, device=torch.device(0))
            result = library.last.tolist(), vars(state)"""
        self.assert_resumes(text)

    @needs_stand_in
    def test_frozen_weights_stay_on_the_gpu(self):
        text = f"import fake_cuda; frozen = torch.ones(10**6).cuda()\n{EPOCHS}result = fake_cuda.counters()['to_host']"
        self.assertLess(self.attempt(text, variables={}).value["result"], 40_000)

    def test_no_changed_weight_passes_for_a_frozen_one(self):
        edits = [
            "w.data[-1, -1] += 1",
            "w.data[[0, 1]] = w[[1, 0]]",
            "w.data[[0, -1]] = w[[-1, 0]]",
            "w.data[:, [0, 2]] = w[:, [2, 0]]",
            "w.data.neg_()",
            "w.data[:2, 3].neg_()",
            "w.data[:2, 1].neg_()",
            "w.data[0, 0] += 1; w.data[1, 0] -= 1",
        ]
        layouts = "w", "w.bfloat16()", "w.double()", "w.t()", "w[:, 1:-2:2]"
        layouts += "w.to(torch.int8).view(-1)[1:36].view(5, 7)", "w.half().view(-1)[:5115].view(5, 1023)"

        def find_missed(device, has_openssl):
            from waferd_adapters import loop_checksums
            from waferd_adapters.loop_tensors import checksum

            loop_checksums.find_openssl = loop_checksums.find_openssl if has_openssl else lambda: None
            missed, first = [], (torch.arange(6 * 1024) % 97 + 1.0).view(6, 1024)
            for layout in layouts:
                for edit in ["", *edits]:
                    w = eval(layout, {"w": first.to(device, copy=True), "torch": torch})
                    before = checksum(w)
                    exec(edit, {"w": w})
                    ballast = torch.empty(10**7, device=device)  # the chunks are now larger
                    missed += [(layout, edit)] * ((checksum(w) == before) == bool(edit))
                    del ballast
            return missed

        for words in ("cuda", True), ("cpu", True), ("cpu", False):
            self.assertEqual(self.job.run(find_missed, *words).value, [], words)


class FirstStep(LoopCase):
    def test_a_step_within_the_rounding_of_a_gpu_is_not_called_equal(self):
        text = "for n in waferd.resumable(range(3)):\n (model(x.to(device)).sum() + ADDED).backward()\n"
        text += " optimizer.step(); at(n)"
        self.attempt(text.replace("ADDED", "1000"), {2: crash})
        second = self.attempt(text.replace("ADDED", "1004"))
        self.assertNotIn("first step", second.warnings + second.output)


main()
