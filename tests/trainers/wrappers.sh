#!/bin/sh
# A trainer behind wrappers gets one stop signal and its grace period.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

site_with ''
# The save takes longer than the time that leftover processes get. A second signal kills the trainer.
program trainer <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed ${WAFER_RESUME_STEP-nothing}"
exec python3 -c '
import signal, subprocess, sys, time
def save(number, frame):
    signal.signal(number, signal.SIG_DFL)
    time.sleep(4)
    assert worker.poll() is None
    worker.kill()
    with open(sys.argv[1], "w") as file:
        file.write("weights")
    sys.exit()
worker = subprocess.Popen(["sleep", "999"], start_new_session=True)
signal.signal(signal.SIGTERM, save)
signal.signal(signal.SIGINT, save)
print("ready", flush=True)
while True:
    time.sleep(0.2)' "$D/step-7.pt"
END
# Like `uv run`, this passes a signal to its child and waits for it.
program forward <<'END'
exec python3 -c '
import os, signal, subprocess, sys
for number in signal.SIGTERM, signal.SIGINT:
    signal.signal(number, lambda number, frame: os.kill(child.pid, number))
child = subprocess.Popen(sys.argv[1:])
status = child.wait()
sys.exit(128 - status if status < 0 else status)' "$@"
END
echo './trainer; :' >train.sh
echo 'trap "echo trapped" TERM; ./trainer; :' >trap.sh
printf '#!/bin/sh\n#SBATCH --requeue\nsrun ./forward bash train.sh\n' >job.sh
resumes() { within 20 logged "$1" ready && run 0 requeue "$1" && ends 0 "$1" && logged "$1" 'resumed 7'; }

while read -r words; do
    resumes "$(eval "start $words" </dev/null)"
    ok "the trainer saves: $words"
done <<'END'
./forward ./trainer
./forward bash train.sh
./forward ./forward bash trap.sh
--set program.stop_signal=SIGINT ./forward bash train.sh
timeout 500 bash train.sh
./forward timeout 500 bash trap.sh
timeout --foreground 500 bash train.sh
sh -c 'echo yes | bash train.sh'
END
resumes "$(submit job.sh)"
ok 'so does a task of a batch script'
finish
