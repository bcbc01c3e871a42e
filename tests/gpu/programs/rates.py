"""Prints the images a second of a ResNet-50's training: from tensors, and from JPEG files with eight workers."""

import json
import os
import time

import torch
from torchvision import datasets, models, transforms

device = "cuda" if int(os.environ["SM_NUM_GPUS"]) else "cpu"
rows, side, first, steps = (64, 224, 10, 100) if device == "cuda" else (4, 64, 2, 20)
net = models.resnet50(num_classes=3).to(device)
optimizer = torch.optim.SGD(net.parameters(), 0.01)


def rate(batches):
    """The `first` steps don't count."""
    for step, (x, y) in enumerate(batches):
        if step == first:
            torch.get_device_module(device).synchronize()
            started = time.perf_counter()
        optimizer.zero_grad()
        with torch.autocast(device, torch.bfloat16, enabled=device == "cuda"):
            loss = torch.nn.functional.cross_entropy(net(x.to(device)), y.to(device))
        loss.backward()
        optimizer.step()
    torch.get_device_module(device).synchronize()
    return rows * steps / (time.perf_counter() - started)


batch = torch.randn(rows, 3, side, side, device=device), torch.randint(3, (rows,), device=device)
augmented = transforms.Compose([transforms.RandomResizedCrop(side), transforms.ToTensor()])
files = datasets.ImageFolder(os.environ["SM_CHANNEL_TRAIN"], augmented)
sampler = torch.utils.data.RandomSampler(files, replacement=True, num_samples=rows * (first + steps))
loader = torch.utils.data.DataLoader(files, rows, sampler=sampler, num_workers=8, pin_memory=device == "cuda")
print("OWN", json.dumps({"tensors": rate([batch] * (first + steps)), "JPEG files": rate(loader)}))
torch.save(net.state_dict(), os.environ["SM_MODEL_DIR"] + "/model.pt")
