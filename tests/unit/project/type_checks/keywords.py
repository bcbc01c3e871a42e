"""Mistakes in a training's keywords that mypy must reject."""

from polyshare import AsyncClient, Client

Client().add_model(dataset="acme/digits", image="uv:sklearn", source="code", seed=1)
Client().add_model(imag="uv:sklearn")  # type: ignore[call-arg]
Client().trial(seed="one")  # type: ignore[arg-type]
pending = AsyncClient().add_model(folder="trial")  # type: ignore[call-arg]
