"""The file of one loop in one rank's save.

Format 1 is a file of torch.save(). Format 2 has these parts:

    HEADER   To torch.load() it is {"format": 2}, so a reader of format 1 reports a save of another release.
    8 bytes  The offset of the index, little-endian.
    blocks   The bytes of each storage of a tensor.
    copies   The bytes of each of the script's files that the contents have as FileBytes.
    index    A pickle of one Place for each block.
    pickle   The contents. The persistent ID of a storage has its block's number and its dtype.
             That of a copy has its offset from the first copy, and its size.

Unlike torch.save(), this computes no CRC while the training waits, and a block may be in the file of another rank.
"""

from __future__ import annotations

import contextlib
import io
import mmap
import os
import pickle
import sys
import types
from typing import IO, Any, Callable, NamedTuple

from .loop_checksums import CHUNK_BYTES, bytes_of, sum_tensor
from .loop_kinds import SIMPLE_TYPES
from .loop_tensors import is_dense
from .save_buffer import StagedFile

FORMAT = 2
HEADER = (
    b"\x80\x02\x8a\x0al\xfc\x9cF\xf9 j\xa8P\x19.\x80\x02M\xe9\x03.\x80\x02}."  # PyTorch's magic number and version
    b"\x80\x02}X\x06\x00\x00\x00formatK\x02s.\x80\x02]."
)
FIRST_OFFSET = len(HEADER) + 8
COPY_BYTES = 1 << 20
SHARED_BYTES = 64 << 10  # a smaller block is not worth a checksum
BUILT_IN_TYPES = SIMPLE_TYPES | {tuple, list, dict, set, types.FunctionType}
USUAL_DTYPES = "float32", "float16", "bfloat16", "float64", "int64", "int32", "int8", "uint8", "bool"


class Place(NamedTuple):
    """Where a block is. The index holds it as a tuple."""

    rank: int | None  # None: in this file
    offset: int
    size: int


class FileBytes(NamedTuple):
    """The first `size` bytes of a file, which may exceed the memory. read() gives a memoryview in its place."""

    path: str
    size: int

    def write(self, target: StagedFile) -> None:
        with open(self.path, "rb") as source:
            for at in range(0, self.size, COPY_BYTES):
                target.write(source.read(min(COPY_BYTES, self.size - at)))
            if source.tell() != self.size:
                raise EOFError(f"{self.path} was shortened during the save")


class Storage(NamedTuple):
    """Stands for a TypedStorage, which takes longer to create."""

    untyped: Any
    dtype: Any


class Pickler(pickle.Pickler):
    """Collects each storage once, as a tensor of bytes."""

    def __init__(self, file: IO[bytes], blocks: list[Any], copies: list[FileBytes]) -> None:
        super().__init__(file, 4)
        self.blocks, self.copies, self.torch = blocks, copies, sys.modules["torch"]
        self.numbers: dict[int, int] = {}
        self.usual_dtypes = {getattr(self.torch, name) for name in USUAL_DTYPES}

    def persistent_id(self, x: Any) -> Any:
        """Pickle calls this for each object, also for each number."""
        if type(x) in BUILT_IN_TYPES:
            return None
        torch = self.torch
        if type(x) is Storage:
            return self.describe(*x)
        if type(x) is FileBytes:
            self.copies.append(x)
            return sum(each.size for each in self.copies[:-1]), x.size
        if isinstance(x, torch.UntypedStorage):
            return self.describe(x, torch.uint8)
        return self.describe(x._untyped_storage, x.dtype) if isinstance(x, torch.storage.TypedStorage) else None

    def describe(self, storage: Any, dtype: Any) -> tuple[int, Any]:
        number = self.numbers.setdefault(storage._cdata, len(self.blocks))
        if number == len(self.blocks):
            self.blocks.append(self.torch.empty(0, dtype=self.torch.uint8, device=storage.device).set_(storage))
        return number, dtype

    def reducer_override(self, x: Any) -> Any:
        """For an ordinary tensor, this gives what Tensor.__reduce_ex__() does, in a third of the time."""
        is_usual = type(x) is self.torch.Tensor and x.dtype in self.usual_dtypes and (x.is_cpu or x.is_cuda)
        if not is_usual or not is_dense(x) or vars(x) or x.is_neg():
            return NotImplemented
        layout = x.storage_offset(), tuple(x.shape), x.stride()
        words = Storage(x.untyped_storage(), x.dtype), *layout, x.requires_grad, None
        return self.torch._utils._rebuild_tensor_v2, words


class Archive:
    """Contents that are ready to be written. Their tensors must not change until write() has returned."""

    def __init__(self, contents: dict[str, Any]) -> None:
        self.pickle = io.BytesIO()
        self.blocks: list[Any] = []
        self.borrowed: dict[int, Place] = {}  # by the number of the block
        self.copies: list[FileBytes] = []
        Pickler(self.pickle, self.blocks, self.copies).dump({**contents, "format": FORMAT})

    def own_blocks(self) -> list[Any]:
        return [block for at, block in enumerate(self.blocks) if at not in self.borrowed]

    def size(self) -> int:
        own_bytes = sum(block.numel() for block in self.own_blocks())
        return self.pickle.tell() + own_bytes + sum(each.size for each in self.copies)

    def places(self) -> list[Place]:
        places, offset = [], FIRST_OFFSET
        for at, block in enumerate(self.blocks):
            places.append(self.borrowed.get(at) or Place(None, offset, block.numel()))
            offset += 0 if at in self.borrowed else places[-1].size
        return places

    def describe_blocks(self) -> list[tuple[str, int, int]]:
        """For each large block: ("SIZE CHECKSUM", block number, offset)."""
        large = [(at, place) for at, place in enumerate(self.places()) if place.size >= SHARED_BYTES]
        return [(f"{place.size} {sum_tensor(self.blocks[at]):x}", at, place.offset) for at, place in large]

    def borrow(self, own: list[Any], rank: int, theirs: list[Any]) -> None:
        """Leave out the blocks that the file of `rank` has too. Both lists are from describe_blocks()."""
        offsets = {key: offset for key, _, offset in theirs}
        self.borrowed = {at: Place(rank, offsets[key], len(self.blocks[at])) for key, at, _ in own if key in offsets}

    def write(self, file: StagedFile) -> None:
        """PyTorch copies a block to the file's buffer, with the training's threads or straight from its device.

        Without room there, a block on a device passes through one small tensor on the host.
        """
        torch, blocks = sys.modules["torch"], self.own_blocks()
        largest = max((len(block) for block in blocks if not block.is_cpu), default=0)
        on_host = torch.empty(min(largest, CHUNK_BYTES), dtype=torch.uint8, device="cpu")
        file.expect(self.size())
        file.write(HEADER + (FIRST_OFFSET + file.expected_size - self.pickle.tell()).to_bytes(8, "little"))
        for block in blocks:
            done, size = 0, block.numel()
            for piece in file.reserve(size):
                source = block if len(piece) == size else block[done : done + len(piece)]
                torch.frombuffer(piece, dtype=torch.uint8).copy_(source)
                done += len(piece)
            for chunk in block[done:].split(CHUNK_BYTES) if done < size else ():
                file.write(bytes_of(chunk if chunk.is_cpu else on_host[: len(chunk)].copy_(chunk)))
        for copy in self.copies:
            copy.write(file)
        pickle.dump(list(map(tuple, self.places())), file, 4)
        file.write(self.pickle.getbuffer())
        file.flush()


class Unpickler(pickle.Unpickler):
    def __init__(self, file: IO[bytes], blocks: list[Any], copies: memoryview) -> None:
        super().__init__(file)
        self.blocks, self.copies = blocks, copies

    def persistent_load(self, key: Any) -> Any:
        if type(key[1]) is int:
            return self.copies[key[0] : key[0] + key[1]]
        storage = self.blocks[key[0]].untyped_storage()
        return sys.modules["torch"].storage.TypedStorage(wrap_storage=storage, dtype=key[1], _internal=True)


def read_block(file: Any, place: Place) -> Any:
    torch = sys.modules["torch"]
    block = torch.empty(place.size, dtype=torch.uint8, device="cpu")
    file.seek(place.offset)
    if place.size and file.readinto(bytes_of(block)) != place.size:
        raise EOFError(f"{file.name} is truncated")
    return block


def map_part(file: IO[bytes], first: int, end: int) -> memoryview:
    """A small part is read instead, because not every file system can map a file."""
    if end - first <= CHUNK_BYTES:
        return memoryview(os.pread(file.fileno(), end - first, first))
    return memoryview(mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ))[first:end]


def read(path: str, path_of_rank: Callable[[int], str]) -> dict[str, Any]:
    """Read a file of any format. Its tensors are then on the CPU."""
    with open(path, "rb") as file, contextlib.ExitStack() as stack:
        if file.read(len(HEADER)) != HEADER:
            return sys.modules["torch"].load(path, map_location="cpu", weights_only=False)
        index_offset = file.seek(int.from_bytes(file.read(8), "little"))
        places = [Place(*each) for each in pickle.load(file)]
        paths = {place.rank: path if place.rank is None else path_of_rank(place.rank) for place in places}
        sources = {rank: stack.enter_context(open(each, "rb")) for rank, each in paths.items()}
        copies = map_part(file, FIRST_OFFSET + sum(each.size for each in places if each.rank is None), index_offset)
        return Unpickler(file, [read_block(sources[place.rank], place) for place in places], copies).load()
