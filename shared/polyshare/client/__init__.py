"""The SDK: register, follow, fetch, verify and govern assets. Methods are named like the commands.

from polyshare import Client

client = Client()                       # uses the profile saved by polyshare up or polyshare login
digits = client.add_dataset("digits", name="digits", metadata={"licence": "CC BY 4.0"})
model = client.add_model(dataset=digits.id, image="uv:sklearn")
for status in client.follow(model.id): print(status.state)
client.fetch(model.id, "model")
"""

from polyshare.client.profile import Profile as Profile
from polyshare.client.sdk.client import Client as Client
from polyshare.core.disk.progress import Progress as Progress
