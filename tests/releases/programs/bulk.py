"""A bulk job above the registry's rate limit. Prints how the registry refuses an upload above the quota."""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from polyshare import Client
from polyshare.errors import TooLarge

folder = Path(sys.argv[1])


def register(number: int) -> None:
    path = folder / f"{number}.txt"
    path.write_text(str(path))
    with Client() as client:
        asset = client.add_dataset(path, name=f"{folder.name}-{number}")
        assert client.status(asset.id).id == asset.id


with ThreadPoolExecutor(4) as pool:
    list(pool.map(register, range(20)))
(folder / "large").write_bytes(bytes(2**21))
try:
    Client().add_dataset(folder / "large", name="large")
except TooLarge as error:
    print(error)
