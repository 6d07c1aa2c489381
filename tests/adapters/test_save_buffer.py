"""The buffer of a save, and the memory limits that it respects. These tests need no PyTorch."""

import errno
import mmap
import os
import resource
import signal
import sys
import tempfile
import threading
import time
from pathlib import Path
from unittest import mock

from supervisor import PACKAGE, Case, main

sys.path.append(str(PACKAGE.parent))
from adapters import memory_limits, save_buffer  # noqa: E402
from adapters.save_buffer import PART_BYTES, Reclaimed, StagedFile, buffer  # noqa: E402

MIB = 1 << 20
DATA = os.urandom(3 * PART_BYTES + 12345)
MEMINFO = "MemTotal: 9000 kB\nMemAvailable: 7000 kB\nActive(file): 100 kB\nAnonPages: 1000 kB\nShmem: 500 kB"
VERSION_2 = {
    "proc/self/cgroup": "0::/job/step",
    "sys/fs/cgroup/job/step/memory.max": "max",
    "sys/fs/cgroup/job/memory.max": "5000",
    "sys/fs/cgroup/job/memory.stat": "anon 1000\ninactive_file 3000\nactive_file 50\nshmem 150\nanon_thp 500",
}
VERSION_1 = {
    "proc/self/cgroup": "5:cpu,cpuacct:/\n4:memory:/slurm/job\n0::/",
    "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712",
    "sys/fs/cgroup/memory/slurm/job/memory.limit_in_bytes": "5000",
    "sys/fs/cgroup/memory/slurm/job/memory.stat": "total_rss 1000\ntotal_rss_huge 500\ntotal_active_file 100",
}
SLURM = {"SLURM_MEM_PER_CPU": "4000"}

for name in memory_limits.SLURM_LIMITS:
    os.environ.pop(name, None)


def stage(name, *pieces, may_buffer=True):
    file = StagedFile(name, may_buffer)
    file.expect(sum(map(len, pieces)))
    for piece in pieces:
        file.write(piece)
    file.flush()
    return file


def complete(file):
    """Returns the file's bytes, or the error."""
    try:
        file.drain()
    except OSError as error:
        return error
    finally:
        file.close()
    return Path(file.name).read_bytes()


def reclaim(part):
    """As the kernel does with one page."""
    part.offer()
    part.map.madvise(mmap.MADV_DONTNEED, part.first, mmap.PAGESIZE)


class Buffer(Case):
    def in_child(self, function):
        self.job.run(function, adapted=False)

    def make_cgroup(self, limit_bytes):
        """Returns the list of its processes. It lies within this process's cgroup, whose limits still apply."""
        for name, parent in dict(memory_limits.find_cgroups("")).items():
            if os.access(parent, os.W_OK) and Path(parent, "memory.stat").exists():
                cgroup = tempfile.mkdtemp(prefix="waferd-buffer.", dir=parent)
                self.addCleanup(os.rmdir, cgroup)
                limit = Path(cgroup, memory_limits.CGROUPS[name][0][0])
                if limit.exists():
                    limit.write_text(str(limit_bytes))
                    return Path(cgroup, "cgroup.procs")
        return self.skipTest("it cannot create a cgroup with a memory limit")

    def test_the_file_has_each_byte_whatever_the_buffer_holds(self):
        def run():
            pieces = DATA[:100], b"", DATA[100 : PART_BYTES + 100], DATA[PART_BYTES + 100 : -9], DATA[-9:]
            for count in 0, 1, 3, 4, 4:
                spare = lambda count=count: 2 * len(DATA) + (count - 1 - len(buffer.parts)) * PART_BYTES  # noqa: E731
                with mock.patch.object(save_buffer, "find_spare_bytes", spare):
                    file = stage("file", *pieces)
                self.assertEqual((len(file.sealed), len(buffer.parts)), (count, count))
                self.assertEqual(os.path.getsize("file") == 0, count == 4)
                self.assertTrue(complete(file) == DATA, count)

        self.in_child(run)

    def test_a_file_system_may_refuse_a_direct_write_or_take_a_part_of_it(self):
        def run():
            def write_some(number, pieces, offset):
                return pwritev(number, [pieces[0][:4096]], offset)

            pwritev = os.pwritev
            for write in mock.Mock(side_effect=OSError(errno.EINVAL, "")), write_some:
                with mock.patch.object(os, "pwritev", write):
                    self.assertTrue(complete(stage("file", DATA)) == DATA)

        self.in_child(run)

    def test_a_small_or_unrepeatable_save_has_no_buffer(self):
        def run():
            self.assertTrue(complete(stage("large", DATA, may_buffer=False)) == DATA)
            self.assertTrue(complete(stage("small", DATA[: MIB - 1])) == DATA[: MIB - 1])
            self.assertEqual(len(buffer.parts), 0)

        self.in_child(run)

    def test_a_reclaimed_page_fails_the_save_and_ends_the_buffering(self):
        def run():
            file = stage("file", DATA)
            reclaim(file.sealed[2][0])
            self.assertIsInstance(complete(file), Reclaimed)
            file = stage("file", DATA)
            self.assertEqual(len(buffer.parts), 0)
            self.assertTrue(complete(file) == DATA)

        self.in_child(run)

    def test_a_reclaimed_idle_part_is_replaced_only_if_memory_is_spare(self):
        def run():
            complete(stage("file", DATA))
            reclaim(buffer.idle[0])
            with mock.patch.object(save_buffer, "find_spare_bytes", return_value=0):
                file = stage("file", DATA)
            self.assertEqual(len(buffer.parts), 3)
            self.assertTrue(complete(file) == DATA)

        self.in_child(run)

    def test_only_the_first_growth_stops_the_clock(self):
        def run():
            complete(stage("file", DATA))
            first = buffer.growth_seconds
            buffer.release()
            self.assertEqual(len(buffer.parts), 0)
            complete(stage("file", DATA))
            self.assertTrue(0 < first == buffer.growth_seconds)

        self.in_child(run)

    def test_a_forked_worker_has_no_copy(self):
        def run():
            file = stage("file", DATA)
            if not os.fork():
                os._exit(file.sealed[0][0].bytes != bytes(PART_BYTES))
            self.assertEqual(os.wait()[1], 0)
            self.assertTrue(complete(file) == DATA)

        self.in_child(run)

    def test_a_failed_write_leaves_the_buffer_in_use(self):
        def run():
            file = stage("/dev/full", DATA)
            self.assertEqual(complete(file).errno, errno.ENOSPC)
            self.assertEqual(len(buffer.idle), 4)
            self.assertTrue(complete(stage("file", DATA)) == DATA)

        self.in_child(run)

    def test_a_script_may_take_the_memory_of_an_unwritten_buffer(self):
        def run():
            processes.write_text("0")
            file = stage("file", *[DATA] * 3)
            self.assertEqual(len(file.sealed), 10)
            grown = b"x" * (240 * MIB)
            self.assertIsInstance(complete(file), Reclaimed)
            self.assertEqual(len(grown), 240 * MIB)

        processes = self.make_cgroup(256 * MIB)
        self.in_child(run)

    def test_the_buffer_is_offered_only_once_memory_is_no_longer_plentiful(self):
        def is_offered():
            return memory_limits.add_fields(Path("/proc/self/smaps_rollup").read_text(), "LazyFree") > 16 << 10

        def run():
            with mock.patch.object(save_buffer, "find_spare_bytes", return_value=save_buffer.PLENTY_BYTES) as find:
                file = stage("file", DATA)
                self.assertEqual(len(file.sealed), 4)
                self.assertFalse(is_offered())
                self.assertEqual(threading.active_count(), 1)
                find.return_value -= 1
                signal.alarm(60)
                while not is_offered():
                    time.sleep(0.01)

        self.in_child(run)

    def test_a_part_that_is_in_use_is_not_offered(self):
        def run():
            complete(stage("file", DATA))
            file = StagedFile("file")
            file.expect(len(DATA))
            file.write(DATA[:-9])
            file.part.map = mock.Mock()
            file.part.offer()
            file.part.map.madvise.assert_not_called()

        self.in_child(run)

    def test_the_ranks_of_a_cgroup_share_its_spare_memory(self):
        def run():
            processes.write_text("0")
            first = stage("first", *[DATA] * 3)
            if not os.fork():
                buffer.__init__()
                os._exit(len(stage("second", *[DATA] * 3).sealed))
            counts = len(first.sealed), os.WEXITSTATUS(os.wait()[1])
            self.assertTrue(0 < counts[1] < counts[0] == 10, counts)

        processes = self.make_cgroup(256 * MIB)
        self.in_child(run)


class Limits(Case):
    def find_spare_bytes(self, files, variables=()):
        root = self.new_job().home
        for name, text in {"proc/meminfo": MEMINFO, **files}.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text + "\n")
        with mock.patch.dict(os.environ, variables):
            return memory_limits.find_spare_bytes(str(root))

    def test_the_tightest_limit_counts(self):
        container = {key.replace("/job/", "/"): text for key, text in VERSION_2.items()}
        rows = [
            ({}, {}, 6900 << 10),
            ({"proc/meminfo": MEMINFO.replace("1000", "3000")}, {}, 5400 << 10),  # another rank's buffer
            ({"proc/meminfo": ""}, {}, 0),
            (VERSION_2, {}, 3800),
            ({**VERSION_2, "sys/fs/cgroup/job/memory.high": "2000"}, {}, 800),
            ({**VERSION_2, "sys/fs/cgroup/job/memory.high": "1000"}, {}, 0),
            (container, {}, 3800),
            (VERSION_1, SLURM, 3900),
            ({**VERSION_1, "proc/self/cgroup": "4:memory:/"}, SLURM, 0),
            ({"proc/sys/vm/overcommit_memory": "2"}, {}, 0),
        ]
        for files, variables, expected in rows:
            self.assertEqual(self.find_spare_bytes(files, variables), expected, files)

    def test_a_limit_on_the_address_space_allows_no_buffer(self):
        def run(limit):
            resource.setrlimit(limit, (1 << 40, 1 << 40))
            return memory_limits.find_spare_bytes()

        self.assertEqual([self.plain(run, each) for each in (resource.RLIMIT_AS, resource.RLIMIT_DATA)], [0, 0])


main()
