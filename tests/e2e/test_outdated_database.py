"""The database comes back empty or as last night's copy. The operator follows the messages, and nothing is undone."""

import shutil
import sqlite3
import subprocess
from contextlib import closing

import httpx
import pytest

from harness.machines.machine import Machine, s3
from harness.servers import postgres_server
from harness.waiting import wait_until

pytestmark = pytest.mark.slow


class EmbeddedDatabase:
    environ = {}

    def __init__(self, home):
        self._file, self._copy = home / "data/catalogue.sqlite", home / "last-night"

    def dump(self):
        with closing(sqlite3.connect(self._file)) as live, closing(sqlite3.connect(self._copy)) as copy:
            live.backup(copy)

    def empty(self):
        for path in self._file.parent.glob("catalogue.sqlite-*"):
            path.unlink()
        self._file.write_bytes(b"")

    def restore(self):
        self.empty()
        shutil.copy(self._copy, self._file)


class DamagedDatabase(EmbeddedDatabase):
    """Its tokens can be read, but it can't be compared with the journal."""

    def damage(self):
        with closing(sqlite3.connect(self._file)) as connection:
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            query = "SELECT rootpage, page_size FROM sqlite_master, pragma_page_size WHERE name = 'advances'"
            page, size = connection.execute(query).fetchone()
        with self._file.open("r+b") as file:
            file.seek((page - 1) * size)
            file.write(bytes(size))


class OwnDatabase:
    def __init__(self, home, server):
        url = server.make_database()
        self.environ = {"POLYSHARE_DATABASE": url}
        self._url, self._copy = url.replace("+psycopg", ""), home / "last-night"

    def dump(self):
        self._run("pg_dump", "--format=custom", "--file", self._copy)

    def empty(self):
        self._run("psql", "--command", "DROP SCHEMA public CASCADE; CREATE SCHEMA public")

    def restore(self):
        self._run("pg_restore", "--clean", "--if-exists", "--single-transaction", self._copy)

    def _run(self, program, *arguments):
        subprocess.run([postgres_server.BIN / program, "--dbname", self._url, *arguments], check=True)


@pytest.mark.in_ci("sqlite")
@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_an_outdated_database_is_refused_until_it_is_rebuilt(kind, tmp_path, request):
    is_own = kind == "postgresql"
    database = OwnDatabase(tmp_path, request.getfixturevalue("postgres")) if is_own else EmbeddedDatabase(tmp_path)
    machine, operator = Machine(tmp_path, **database.environ), Machine(tmp_path)  # whose shell lacks the settings
    with machine.running(), machine.client() as client:
        download = machine.state["url"].format(function="fetch_asset") + "/local/meters/files/a.csv"
        key = client.inbox_credentials()
        for path, body in (("a.csv", b"1,2\n"), ("dataset.json", b'{"visibility": "public"}')):
            s3(key).put_object(Bucket=key.bucket, Key=f"local/meters/{path}", Body=body)
        wait_until(lambda: httpx.get(download).status_code == 200)
        original, token = client.status("local/meters").id, machine.json("token", "create", "nightly")["token"]
        database.dump()
        machine.polyshare("visibility", original, "organisation")
        machine.polyshare("token", "revoke", "nightly")
        machine.polyshare("revoke", original, "--reason", "wrong")
        if is_own:
            database.restore()
            wait_until(lambda: "must run polyshare rebuild" in httpx.get(download).text)
        machine.kill("supervisor")
        machine.wait_until_dead()

        for lose, problem in ((database.empty, "is empty"), (database.restore, "is older than its journal")):
            lose()
            refusal = machine.polyshare("up", expect=2).stderr
            assert problem in refusal
            assert "polyshare rebuild" in refusal
        assert "polyshare rebuild" in operator.polyshare("doctor", expect=1).stdout
        assert "create the machines' tokens" in operator.polyshare("rebuild").stderr
        machine.up()

        assert httpx.get(download).status_code == 404
        assert httpx.get(download, headers={"authorization": f"Bearer {token}"}).status_code == 401
        (only,) = client.list(name="meters").assets
        assert (only.id, client.status(original).revoked) == (original, True)
        assert "create_token" in machine.polyshare("audit").stdout


@pytest.mark.exhaustive
def test_a_database_that_cannot_be_compared_brings_back_no_revoked_token(tmp_path):
    database, machine = DamagedDatabase(tmp_path), Machine(tmp_path)
    with machine.running():
        token = machine.json("token", "create", "nightly")["token"]
        search = machine.state["url"].format(function="catalogue") + "/"

        def status():
            return httpx.get(search, headers={"authorization": f"Bearer {token}"}).status_code

        machine.polyshare("down")
        machine.polyshare("rebuild")
        machine.up()
        assert status() == 200
        database.dump()
        machine.polyshare("token", "revoke", "nightly")
        machine.polyshare("down")
        database.restore()
        database.damage()
        messages = machine.polyshare("rebuild").stderr
        machine.up()
        assert status() == 401
        assert "create the machines' tokens" in messages
