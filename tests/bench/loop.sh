#!/bin/sh
# loop.sh: a loop with waferd.resumable(), beside the same loop without it. Its model has 1 GiB, and its data set has a
# million Python objects. The first item makes an optimizer step and is saved. The other 100,000 do nothing.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
: "${top_srcdir:=$(dirname "$0")/../..}"
python=${WAFERD_TORCH_PYTHON-}
[ -x "$python" ] || { echo '# PyTorch is missing: the figures of a loop are skipped' >&2 && exit; }
. "$top_srcdir/tests/programs/lib.sh"
site_with '' >&2 || exit
export OMP_NUM_THREADS=1

cat >wrapped.py <<'END'
import json, resource, time, torch, waferd

class Sample:
    def __init__(self, number):
        self.path, self.label, self.weight = f"images/{number}.png", number % 10, number / 7

def main():
    data = [Sample(number) for number in range(1_000_000)]
    model = torch.nn.Sequential(*(torch.nn.Linear(4096, 4096, bias=False) for _ in range(16)))
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    times = [time.perf_counter()]
    for item in waferd.resumable(range(100_002)):
        if item in (0, 1, 100_001):
            times.append(time.perf_counter())
        if item == 0:
            model(torch.ones(4096)).sum().backward()
            optimizer.step()
            times.append(time.perf_counter())
        if item == 100_001:
            break
    memory = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    figures = {"start": times[1] - times[0], "save": times[3] - times[2], "item": (times[4] - times[3]) * 10}
    json.dump({**figures, "memory": memory}, open(__file__ + ".json", "w"))

main()
END
sed 's/, waferd$//; s/waferd\.resumable//' wrapped.py >plain.py
for script in plain.py wrapped.py; do
    id=$(start "$python" $script) && run 0 wait --timeout 10m "$id" >&2 || exit
done
logged "$id" 'the loop saves' >&2 || exit
jq -cn --slurpfile plain plain.py.json --slurpfile wrapped wrapped.py.json '
    def rounded: . * 100 | round / 100;
    $plain[0] as $a | $wrapped[0] as $b |
    {name: "loop_item_us", value: ($b.item - $a.item | rounded), unit: "us", limit: 20, note: "an item without a save"},
    {name: "loop_start_s", value: ($b.start - $a.start | rounded), unit: "s", limit: 3,
     note: "the first save takes \($b.save | rounded) s"},
    {name: "loop_memory_percent", value: (($b.memory / $a.memory - 1) * 100 | rounded), unit: "%", limit: 10,
     note: "a peak of \($b.memory | round) MiB against \($a.memory | round) MiB"}'
