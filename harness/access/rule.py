"""The rule of access, stated without the product's code. A translation has the facts of its model."""

from dataclasses import dataclass, field


@dataclass
class Facts:
    owner: str
    organisation: str
    visibility: str
    shared_with: set = field(default_factory=set)
    evaluated_by: set = field(default_factory=set)
    revoked: bool = False
    sources_revoked: bool = False
    erased: bool = False
    trained_on_private_data: bool = False

    def reads(self, caller):
        is_member = self.organisation in caller.organisations
        return (
            self.visibility == "public"
            or (is_member and (self.visibility == "organisation" or caller.subject == self.owner))
            or (not self.erased and not self.shared_with.isdisjoint(caller.organisations))
        )

    def governs(self, caller):
        role = getattr(caller.organisations.get(self.organisation), "name", "")
        return role == "ADMIN" or (role == "PUBLISHER" and caller.subject == self.owner)

    def allows(self, door, caller):
        has_content = self.reads(caller) and not self.erased
        is_partner = not self.evaluated_by.isdisjoint(caller.organisations)
        return {
            "standing": self.reads(caller),  # that it exists, and whether it is revoked or erased
            "warned": has_content,  # its record, proof and history, by a door that shows a revocation
            "use": has_content and not self.revoked and not self.sources_revoked,  # to deliver, run or build on it
            "listed": has_content or (self.reads(caller) and caller.subject == self.owner),
            "scores": self.reads(caller) or is_partner,
            "evaluate": (has_content or is_partner) and not self.revoked,
            "govern": self.governs(caller),
        }[door]
