"""A person who is lowered or removed loses that role at the next request, in every form in which they held it."""

from hashlib import sha256

import pytest

from harness.worlds.http_world import ISSUER, HttpWorld
from harness.worlds.world import ADMIN, ALICE, BOB, Files
from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Forbidden
from polyshare.registry.auth.tokens import AcceptedIssuer, TokenAuthenticator
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import webhooks
from polyshare.registry.operations.inbox.credentials import key_principals
from polyshare.registry.operations.recovery.rebuild import rebuild

BOTH_ISSUERS = pytest.mark.parametrize("is_embedded", [True, False], ids=["embedded", "oidc"])


class Registry(HttpWorld):
    def __init__(self, folder, is_embedded):
        super().__init__(folder)
        self.issuer = AcceptedIssuer(ISSUER, str(folder / "jwks.json"), is_embedded=is_embedded)
        self.restart()
        self.admin = self.log_in(ADMIN)

    def move_to(self, database):
        """Lose the database, and rebuild it in another."""
        self.world.catalogue = SqlCatalogue(database)
        self.use(catalogue=self.world.catalogue)
        rebuild(self.world.ports)
        self.restart()

    def restart(self):
        self.use(authenticator=TokenAuthenticator(self.issuer))

    def log_in(self, caller):
        self.clock.time += 1
        token = self.token(caller)
        self.call("catalogue", "GET", token=token)
        return token

    def govern(self, path, body=None, token="", **query):
        self.clock.time += 1
        return self.call("govern", "POST" if body else "GET", path, body, token=token or self.admin, query=query)

    def set_role(self, person, role, token="", **more):
        return self.govern("/people", {"person": person, "role": role, **more}, token)

    def people(self):
        return {person["name"]: person["role"] for person in self.govern("/people").json["people"]}

    def machine(self, creator, name, **more):
        return self.govern("/tokens", {"name": name, **more}, creator).json["token"]

    def publish(self, token):
        """The status of a registration."""
        self.clock.time += 1
        body = {"files": Files({"a.csv": b"1"}).listed(inline=True), "organisation": "acme"}
        return self.call("register_dataset", "POST", "/", body, token=token).status

    def role_of(self, token):
        if self.govern("/tokens", token=token, organisation="acme").status != 200:
            return "none"
        return "publisher" if self.publish(token) == 201 else "reader"


@pytest.fixture
def is_embedded():
    return True


@pytest.fixture
def registry(tmp_path, is_embedded):
    return Registry(tmp_path, is_embedded)


@BOTH_ISSUERS
@pytest.mark.parametrize("role", ["reader", "none"])
def test_a_decision_reaches_all_logins_and_tokens_of_one_person(registry, role):
    unused = registry.token(ALICE, jti="never seen")
    login, colleague = registry.log_in(ALICE), registry.log_in(BOB)
    machine, other_machine = registry.machine(login, "nightly"), registry.machine(colleague, "weekly")
    assert registry.set_role("alice", role).status == 200
    assert [registry.role_of(token) for token in (unused, login, machine)] == [role] * 3
    assert registry.govern("/tokens", {"name": "afterwards", "organisation": "acme"}, login).status in (401, 403)
    assert [registry.role_of(token) for token in (colleague, other_machine)] == ["publisher"] * 2
    assert registry.people() == {"ada": "admin", "alice": role, "bob": "publisher"}


def test_removal_ends_invitations_sessions_and_webhooks(registry):
    login = registry.log_in(ALICE)
    invitation, link = (
        registry.call("page", "POST", "/sign-in", {"invitation": kind}, token=login).json["code"]
        for kind in (True, False)
    )
    form = {"content-type": "application/x-www-form-urlencoded"}
    session = registry.call("page", "POST", "/session", f"code={link}".encode(), caller=None, headers=form)
    cookie = {"cookie": session.headers["set-cookie"].partition(";")[0]}
    assert registry.call("webhooks", "POST", "/", {"url": "https://example.org/"}, token=login).status == 201
    assert b"Sign out (alice)" in registry.call("page", "GET", caller=None, headers=cookie).body

    registry.set_role("alice", "none")
    assert "removed from acme" in registry.call("page", "POST", "/join", {"code": invitation}, caller=None).detail
    assert b"Sign out (alice)" not in registry.call("page", "GET", caller=None, headers=cookie).body
    assert [row.disabled for row in registry.world.rows(webhooks.select())] == ["its creator left acme"]


def test_removal_leaves_the_other_organisations(registry):
    login = registry.log_in(Caller("alice", {"acme": Role.PUBLISHER, "other": Role.PUBLISHER}))
    registry.set_role("alice", "none")
    assert registry.role_of(login) == "none"
    assert registry.govern("/tokens", {"name": "ci", "organisation": "other"}, login).status == 201


def test_a_new_invitation_admits_a_removed_person_but_revives_no_old_login(registry):
    old = registry.log_in(ALICE)
    registry.set_role("alice", "none")
    assert "invite alice again" in registry.set_role("alice", "reader").detail
    new = registry.log_in(ALICE)
    assert (registry.role_of(old), registry.role_of(new)) == ("none", "publisher")
    registry.set_role("alice", "reader")
    assert (registry.role_of(old), registry.role_of(new)) == ("none", "reader")


@pytest.mark.parametrize("is_embedded", [False])
def test_an_issuer_cannot_renew_a_removed_person_until_an_admin_lifts_the_limit(registry):
    machine = registry.machine(registry.log_in(ALICE), "nightly")
    registry.set_role("alice", "none")
    assert registry.role_of(registry.log_in(ALICE)) == "none"
    registry.set_role("alice", "admin")
    assert (registry.role_of(registry.log_in(ALICE)), registry.role_of(machine)) == ("publisher", "none")
    assert registry.people()["alice"] == "publisher"


@BOTH_ISSUERS
def test_a_login_with_a_lower_role_lowers_the_earlier_ones(registry):
    old = registry.log_in(ALICE)
    machine = registry.machine(old, "nightly")
    registry.log_in(Caller("alice", {"acme": Role.READER}))
    registry.restart()
    assert (registry.role_of(old), registry.role_of(machine)) == ("reader", "reader")
    assert registry.role_of(registry.log_in(ALICE)) == "publisher"


def test_the_operator_can_keep_a_profile_that_only_reads(registry):
    admin, reader = (registry.log_in(Caller("me", {"acme": role})) for role in (Role.ADMIN, Role.READER))
    assert (registry.role_of(admin), registry.role_of(reader)) == ("publisher", "reader")


def test_a_request_that_began_before_the_removal_creates_no_token(registry):
    authenticated = registry.world.ports.authenticator.caller(f"Bearer {registry.log_in(ALICE)}", registry.clock.now())
    registry.set_role("alice", "none")
    with pytest.raises(Forbidden):
        registry.world.post("govern", "/tokens", {"name": "late"}, authenticated)


def test_only_admins_manage_people_and_one_of_them_remains(registry):
    publisher = registry.log_in(ALICE)
    assert registry.govern("/people", token=publisher, organisation="acme").status == 403
    assert registry.set_role("ada", "none", publisher, organisation="acme").status == 403
    assert "only admin" in registry.set_role("ada", "reader").detail
    registry.log_in(Caller("eve", {"acme": Role.ADMIN}))
    assert registry.set_role("ada", "reader").status == 200


def test_an_unknown_name_needs_force(registry):
    unseen = registry.token(ALICE)
    assert "no login of 'alice'" in registry.set_role("alice", "none").detail
    assert registry.set_role("alice", "none", force=True).status == 200
    assert registry.role_of(unseen) == "none"


def test_the_token_of_an_organisation_survives_its_creator(registry):
    creator = registry.log_in(Caller("eve", {"acme": Role.ADMIN}))
    shared = {"name": "pipeline", "organisation": "acme", "for_organisation": True}
    assert registry.govern("/tokens", shared, registry.log_in(ALICE)).status == 403
    assert "can't be an admin" in registry.govern("/tokens", {**shared, "role": "admin"}, creator).detail
    pipeline = registry.machine(creator, **shared)
    (warning,) = registry.set_role("eve", "none").json["warnings"]
    assert "pipeline stays valid" in warning
    assert registry.role_of(pipeline) == "publisher"
    assert registry.govern("/audit").json["entries"][0]["subject"] == "organisation:acme (pipeline)"
    assert registry.call("webhooks", "POST", "/", {"url": "https://example.org/"}, token=pipeline).status == 201


@BOTH_ISSUERS
def test_a_removal_survives_the_loss_of_the_database(registry, database):
    login, colleague = registry.log_in(ALICE), registry.log_in(BOB)
    registry.set_role("alice", "none")
    registry.move_to(database)
    assert (registry.role_of(login), registry.role_of(colleague)) == ("none", "publisher")


def test_the_audit_log_is_filtered_by_person_action_and_time(registry, database):
    def actions(**filters):
        return [entry["action"] for entry in reversed(registry.govern("/audit", **filters).json["entries"])]

    registry.move_to(database)
    login = registry.log_in(ALICE)
    code = registry.call("page", "POST", "/sign-in", {"invitation": True}, token=login).json["code"]
    registry.call("page", "POST", "/join", {"code": code}, caller=None)
    registry.publish(registry.machine(login, "nightly"))
    registry.publish(registry.log_in(Caller("alice2", {"acme": Role.PUBLISHER})))
    moment = registry.clock.now() + 0.5
    registry.set_role("alice", "reader")
    assert actions(person="alice") == ["invite", "join", "create_token", "register", "set role"]
    assert actions(action="register") == ["register"] * 2
    assert actions(action="set_role") == actions(action="set role") != []
    assert actions(since=moment) == ["set role", "lower_token"]
    assert actions(person="alice2", until=moment) == ["register"]


def log_in_as(registry, person, role):
    registry.clock.time += 1
    token = registry.token(Caller(person), orgs={"acme": role})
    registry.call("catalogue", "GET", token=token)
    return token


def audits(registry, token, **query):
    return registry.govern("/audit", token=token, **query).status == 200


def test_an_auditor_reads_the_whole_log_and_changes_nothing(registry):
    private = registry.world.dataset(name="salaries", visibility="private")
    shared = registry.world.dataset(name="rows")
    auditor = log_in_as(registry, "audrey", "auditor")
    assert registry.govern("/audit", token=auditor).json == registry.govern("/audit").json
    assert audits(registry, auditor, asset=private.id)
    assert not audits(registry, auditor, organisation="other")
    assert registry.call("fetch_asset", "GET", f"/{private.id}", token=auditor).status == 404
    changes = {"erase": {"confirm": shared.id}, "revoke": {"reason": "x"}, "alias": {"alias": "live"}}
    assert {registry.govern(f"/{shared.id}/{name}", body, auditor).status for name, body in changes.items()} == {403}
    assert registry.publish(auditor) == registry.set_role("ada", "none", auditor).status == 403
    assert registry.people()["audrey"] == "auditor"
    for role in ("reader", "publisher"):
        login = log_in_as(registry, role, role)
        assert not audits(registry, login)
        assert registry.govern("/tokens", {"name": "more", "role": "auditor"}, login).status == 403


@BOTH_ISSUERS
@pytest.mark.parametrize("role", ["reader", "none"])
def test_an_auditor_loses_the_log_with_the_role_even_after_a_rebuild(registry, role, database):
    login = log_in_as(registry, "audrey", "auditor")
    machine = registry.machine(login, "export", role="auditor")
    assert audits(registry, machine)
    registry.set_role("audrey", role)
    assert (audits(registry, login), audits(registry, machine)) == (False, False)
    registry.move_to(database)
    assert not audits(registry, login)


@BOTH_ISSUERS
def test_an_admin_can_be_lowered_to_an_auditor(registry):
    login = log_in_as(registry, "otto", "admin")
    machines = [registry.machine(login, role, role=role) for role in ("admin", "publisher")]
    registry.set_role("otto", "auditor")
    assert [registry.role_of(token) for token in (login, *machines)] == ["reader"] * 3
    assert [audits(registry, token) for token in (login, *machines)] == [True, True, False]
    assert registry.people()["otto"] == "auditor"


def test_a_token_that_becomes_an_auditors_loses_its_key_to_the_inbox(registry):
    machine = registry.machine(log_in_as(registry, "otto", "admin"), "uploads", role="admin")
    principal = sha256(machine.encode()).hexdigest()
    assert principal in key_principals(registry.world.ports, "acme")
    registry.set_role("otto", "auditor")
    assert principal not in key_principals(registry.world.ports, "acme")


def test_only_a_new_login_makes_or_ends_an_auditor(registry):
    reader = log_in_as(registry, "rita", "reader")
    assert "invite rita again" in registry.set_role("rita", "auditor").detail
    auditor = log_in_as(registry, "rita", "auditor")
    assert (audits(registry, reader), audits(registry, auditor)) == (False, True)
    log_in_as(registry, "rita", "reader")
    assert not audits(registry, auditor)
