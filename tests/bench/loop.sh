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
    {name: "loop_memory_percent", value: (($b.memory / $a.memory - 1) * 100 | rounded), unit: "%", limit: null,
     note: "a peak of \($b.memory | round) MiB with the buffer of the save, against \($a.memory | round) MiB"}'

# What frozen weights add to the pause of a save. goodput.sh has the pause itself. Each of six items makes a step of Adam,
# times two reads of the frozen weights, and is then saved. A time is the median of the four saves after the first.
cat >pause.py <<'END'
import json, os, statistics, sys, threading, time, torch, waferd

model = torch.nn.Linear(2048, 2048, bias=False)
frozen = [torch.rand(2048, 2048) for _ in range(int(sys.argv[1]) // 16)]
optimizer = torch.optim.Adam(model.parameters())
times = {"waferd": [], "reads": []}
for item in waferd.resumable(range(6)):
    if item:
        times["waferd"].append(time.perf_counter() - ended)
    optimizer.zero_grad(), model(torch.ones(2048)).sum().backward(), optimizer.step()
    [each.join() for each in threading.enumerate()[1:] if not each.daemon], os.sync()
    began = time.perf_counter()
    [each.sum() for each in 2 * frozen]
    ended = time.perf_counter()
    times["reads"].append(ended - began)
print(json.dumps({name: statistics.median(each[1:5]) for name, each in times.items()}), file=open("pauses.json", "a"))
END
for frozen_mib in 0 1024; do
    id=$(start --launch plain --set checkpoint.every.steps=1 "$python" pause.py $frozen_mib) && run 0 wait --timeout 10m "$id" >&2 &&
        logged "$id" 'the loop saves' >&2 || exit
done
jq -cs '
    def rounded: . * 100 | round / 100;
    (.[1].waferd - .[0].waferd) as $added |
    {name: "loop_frozen_vs_two_reads", value: ($added / .[1].reads | rounded), unit: "x", limit: 1,
     note: "\($added | rounded) s against \(.[1].reads | rounded) s, for 1 GiB of frozen weights"}' pauses.json
