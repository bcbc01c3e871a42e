"""A classifier of images, with one of the things that people add for speed: train.py VARIANT"""

import json
import os
import sys

import torch
from torch import nn
from torchvision import datasets, models, transforms

variant = sys.argv[1]
device = "cuda" if int(os.environ["SM_NUM_GPUS"]) else "cpu"
out = os.environ["SM_MODEL_DIR"]
steps = transforms.Compose([transforms.Resize((64, 64)), transforms.ToTensor(), transforms.Normalize(0.5, 0.25)])
train, test = (datasets.ImageFolder(os.environ[f"SM_CHANNEL_{part}"], steps) for part in ("TRAIN", "TEST"))
workers = 2 if variant == "workers" else 0
batches = torch.utils.data.DataLoader(train, 16, shuffle=True, num_workers=workers, pin_memory=bool(workers))
checks = torch.utils.data.DataLoader(test, 16)


class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.body = models.resnet18(num_classes=3) if device == "cuda" else self.for_a_cpu()

    @staticmethod
    def for_a_cpu():
        features = nn.Conv2d(3, 8, 4, 4), nn.BatchNorm2d(8), nn.ReLU(), nn.Conv2d(8, 16, 3, 2), nn.ReLU()
        return nn.Sequential(*features, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(16, 3))

    def forward(self, x):
        if variant != "autocast-in-forward":
            return self.body(x)
        with torch.autocast(device, torch.bfloat16):
            return self.body(x).float()


def mixed():
    return torch.autocast(device, torch.float16, enabled=variant == "grad-scaler")


def moved(x):
    if variant == "channels-last":
        x = x.contiguous(memory_format=torch.channels_last)
    return x.to(device, torch.bfloat16 if variant == "bfloat16" else None)


def fit(net):
    optimizer = torch.optim.Adam(net.parameters(), 3e-3)
    scaler = torch.amp.GradScaler(device, enabled=variant == "grad-scaler")
    for _ in range(6):
        for x, y in batches:
            optimizer.zero_grad()
            with mixed():
                loss = nn.functional.cross_entropy(net(moved(x)), y.to(device))
            scaler.scale(loss).backward()
            scaler.step(optimizer)
            scaler.update()
    return net


def fit_with_lightning(net):
    import lightning

    class Task(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = net

        def forward(self, x):
            return self.net(x)

        def training_step(self, batch, _):
            return nn.functional.cross_entropy(self(batch[0]), batch[1])

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters(), 3e-3)

    task = Task()
    trainer = lightning.Trainer(max_epochs=6, precision="bf16-mixed", logger=False, enable_checkpointing=False)
    trainer.fit(task, batches)
    trainer.save_checkpoint(f"{out}/model.ckpt")
    return task.to(device)


net = Net().to(device)
match variant:
    case "tf32":
        torch.set_float32_matmul_precision("high")
        torch.backends.cudnn.benchmark = True
    case "channels-last":
        net = net.to(memory_format=torch.channels_last)
    case "bfloat16":
        net = net.to(torch.bfloat16)
    case "data-parallel":
        net = nn.DataParallel(net)
    case "distributed":
        backend = "nccl" if device == "cuda" else "gloo"
        torch.distributed.init_process_group(backend, "tcp://127.0.0.1:29500", rank=0, world_size=1)
        net = nn.parallel.DistributedDataParallel(net)
    case "compile":
        net = torch.compile(net)
    case "compile-without-compiler":
        os.environ["CXX"] = "absent"
        net = torch.compile(net)

net = (fit_with_lightning if variant == "lightning" else fit)(net).eval()
with torch.no_grad(), mixed():
    scores = torch.cat([net(moved(x)).float().cpu() for x, _ in checks])
print("OWN", json.dumps({"device": next(net.parameters()).device.type, "scores": scores.tolist()}))

if variant == "distributed":
    torch.distributed.destroy_process_group()
if variant == "script":
    torch.jit.trace(net, moved(next(iter(checks))[0])).save(f"{out}/model.pt")
elif variant != "lightning":
    torch.save((net.half() if variant == "half" else net).state_dict(), f"{out}/model.pt")
