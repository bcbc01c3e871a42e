"""Fine-tunes the first layers of a pretrained ResNet-18 as the backbone of torchvision's detector FCOS."""

import json
import os
from pathlib import Path

import torch
from PIL import Image
from safetensors.torch import load_file
from torchvision.models import resnet18
from torchvision.models.detection import FCOS
from torchvision.models.detection.anchor_utils import AnchorGenerator
from torchvision.models.detection.fcos import FCOSHead
from torchvision.ops import box_convert
from torchvision.transforms.functional import to_tensor

data, base, out = (Path(os.environ[name]) for name in ("SM_CHANNEL_TRAIN", "SM_CHANNEL_BASE", "SM_MODEL_DIR"))
coco = json.loads((data / "annotations.json").read_text())
classes = ["background", *(category["name"] for category in coco["categories"])]


def example(image: dict) -> tuple[torch.Tensor, dict[str, torch.Tensor]]:
    parts = [part for part in coco["annotations"] if part["image_id"] == image["id"]]
    boxes = box_convert(torch.tensor([part["bbox"] for part in parts]).float(), "xywh", "xyxy")
    labels = torch.tensor([part["category_id"] for part in parts])
    return to_tensor(Image.open(data / "images" / image["file_name"])), {"boxes": boxes, "labels": labels}


resnet = resnet18()
resnet.load_state_dict(load_file(base / "model.safetensors"))
backbone = torch.nn.Sequential(*list(resnet.children())[:6])
backbone.out_channels = 128
net = FCOS(
    backbone,
    anchor_generator=AnchorGenerator(((8,),), ((1.0,),)),
    head=FCOSHead(backbone.out_channels, 1, len(classes), num_convs=2),
    num_classes=len(classes),
    min_size=128,
    max_size=256,
)

examples = list(map(example, coco["images"]))
batches = torch.utils.data.DataLoader(examples, 4, shuffle=True, collate_fn=lambda batch: zip(*batch, strict=True))
optimizer = torch.optim.AdamW(net.parameters())
schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.002, epochs=6, steps_per_epoch=len(batches))
for epoch in range(6):
    for images, targets in batches:
        loss = sum(net(images, targets).values())
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        schedule.step()
    print(f"epoch {epoch} loss={loss.item():.3f}")

torch.save(net.state_dict(), out / "detector.pt")
(out / "signature.json").write_text(json.dumps({"classes": classes}))
