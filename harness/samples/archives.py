"""Tar archives for tests, including those that no tool would write."""

import gzip
import tarfile


def entry(path, data=b"", **attributes):
    member = tarfile.TarInfo(path)
    member.size = len(data)
    for name, value in attributes.items():
        setattr(member, name, value)
    return member.tobuf() + data + bytes(-len(data) % tarfile.BLOCKSIZE)


def tar_gz(files):
    return gzip.compress(b"".join(entry(path, data) for path, data in files.items()) + bytes(1024))
