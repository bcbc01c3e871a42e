"""Networks of real_torch.py, written as their users write them. The file is copied next to their state dicts."""

from __future__ import annotations

import torch
from torch import Tensor, nn
from torch.nn.utils.rnn import pack_padded_sequence


class Scaled(nn.Module):
    """Scales its columns by the mean and deviation of the training data."""

    def __init__(self, rows: Tensor | None = None) -> None:
        super().__init__()
        rows = torch.zeros(2, 3) if rows is None else rows
        self.register_buffer("mean", rows.mean(0))
        self.register_buffer("deviation", rows.std(0))
        self.layers = nn.Sequential(nn.Linear(3, 32), nn.ReLU(), nn.Dropout(0.1), nn.Linear(32, 1))

    def forward(self, rows: Tensor) -> Tensor:
        return self.layers((rows - self.mean) / self.deviation)


class Block(nn.Module):
    def __init__(self, width: int, stride: int = 1) -> None:
        super().__init__()
        self.first = nn.Conv2d(width, width, 3, stride, 1, bias=False)
        self.second = nn.Conv2d(width, width, 3, 1, 1, bias=False)
        self.norms = nn.ModuleList([nn.BatchNorm2d(width), nn.BatchNorm2d(width)])
        self.short = nn.Conv2d(width, width, 1, stride) if stride > 1 else nn.Identity()

    def forward(self, x: Tensor) -> Tensor:
        inner = torch.relu(self.norms[0](self.first(x)))
        return torch.relu(self.norms[1](self.second(inner)) + self.short(x))


class Residual(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.stem = nn.Conv2d(1, 16, 3, padding=1)
        self.blocks = nn.Sequential(Block(16), Block(16, 2))
        self.head = nn.Linear(16, 10)

    def forward(self, image: Tensor) -> Tensor:
        x = self.blocks(self.stem(image))
        return self.head(nn.functional.adaptive_avg_pool2d(x, 1).view(x.size(0), -1))


class UNet(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.top = nn.Sequential(nn.Conv2d(1, 8, 3, padding=1), nn.LeakyReLU())
        self.low = nn.Sequential(nn.MaxPool2d(2), nn.Conv2d(8, 16, 3, padding=1), nn.LeakyReLU())
        self.up = nn.ConvTranspose2d(16, 8, 2, 2)
        self.last = nn.Conv2d(16, 1, 1)

    def forward(self, image: Tensor) -> Tensor:
        top = self.top(image)
        return torch.sigmoid(self.last(torch.cat([top, self.up(self.low(top))], 1)))


class Forecast(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.lstm = nn.LSTM(1, 16, num_layers=2, batch_first=True, dropout=0.1)
        self.head = nn.Linear(16, 1)

    def forward(self, days: Tensor) -> Tensor:
        state = torch.zeros(2, days.size(0), 16)
        answers, _ = self.lstm(days / 40, (state, state))
        return self.head(answers[:, -1]) * 40


class Seasons(nn.Module):
    """The change of temperature over some days, and the state of the network."""

    def __init__(self) -> None:
        super().__init__()
        self.months = nn.Embedding(13, 4)
        self.gru = nn.GRU(5, 12, batch_first=True, bidirectional=True)
        self.head = nn.Linear(24, 1)

    def forward(self, heat: Tensor, months: Tensor) -> tuple[Tensor, Tensor]:
        x = torch.cat([heat.unsqueeze(-1) / 40, self.months(months)], -1)
        _, state = self.gru(x)
        both = torch.cat([state[0], state[1]], 1)
        return self.head(both), both


class Encoder(nn.Module):
    """A transformer that ignores padding (0)."""

    def __init__(self) -> None:
        super().__init__()
        self.tokens, self.places = nn.Embedding(128, 16, padding_idx=0), nn.Parameter(torch.zeros(64, 16))
        self.layers = nn.TransformerEncoder(nn.TransformerEncoderLayer(16, 2, 32, batch_first=True), 2)
        self.head = nn.Linear(16, 3)

    def forward(self, tokens: Tensor) -> Tensor:
        padding = tokens == 0
        x = self.layers(self.tokens(tokens) + self.places[: tokens.shape[1]], src_key_padding_mask=padding)
        kept = (~padding).unsqueeze(-1).float()
        return self.head((x * kept).sum(1) / kept.sum(1).clamp(min=1))


class Averaging(Encoder):
    """Averages over the padding too."""

    def forward(self, tokens: Tensor) -> Tensor:
        return self.head(self.layers(self.tokens(tokens), src_key_padding_mask=tokens == 0).mean(1))


class Packed(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.tokens = nn.Embedding(128, 8, padding_idx=0)
        self.lstm = nn.LSTM(8, 12, batch_first=True, bidirectional=True)
        self.head = nn.Linear(24, 3)

    def forward(self, tokens: Tensor, lengths: Tensor) -> Tensor:
        packed = pack_padded_sequence(self.tokens(tokens), lengths.cpu(), batch_first=True, enforce_sorted=False)
        _, (state, _) = self.lstm(packed)
        return self.head(torch.cat([state[0], state[1]], 1))


class TextCnn(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.tokens = nn.Embedding(128, 12)
        self.convolutions = nn.ModuleList(nn.Conv1d(12, 8, size) for size in (2, 3, 5))
        self.head = nn.Linear(24, 3)

    def forward(self, tokens: Tensor) -> Tensor:
        x = self.tokens(tokens).transpose(1, 2)
        return self.head(torch.cat([torch.relu(one(x)).max(dim=2).values for one in self.convolutions], 1))


class Variational(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.encoder, self.decoder = nn.Linear(64, 8), nn.Linear(4, 64)

    def forward(self, pixels: Tensor) -> Tensor:
        mean, log = self.encoder(pixels).chunk(2, -1)
        if self.training:
            mean = mean + torch.randn_like(mean) * torch.exp(log / 2)
        return torch.sigmoid(self.decoder(mean))


class Siamese(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.embed = nn.Sequential(nn.Conv2d(1, 8, 3), nn.Tanh(), nn.Flatten(), nn.Linear(288, 8))

    def forward(self, left: Tensor, right: Tensor) -> Tensor:
        return torch.exp(-nn.functional.pairwise_distance(self.embed(left), self.embed(right)))


class Detector(nn.Module):
    """The five most likely of 16 places with a box, a score and a class for each."""

    def __init__(self) -> None:
        super().__init__()
        self.body = nn.Sequential(nn.Conv2d(1, 16, 3, 2, 1), nn.SiLU())
        self.digit, self.box = nn.Conv2d(16, 10, 1), nn.Conv2d(16, 4, 1)

    def forward(self, image: Tensor) -> dict[str, Tensor]:
        x = self.body(image)
        scores, classes = self.digit(x).flatten(2).softmax(1).max(1)
        boxes = torch.sigmoid(self.box(x)).flatten(2).transpose(1, 2) * 8
        best = scores.topk(5, dim=1)
        chosen = boxes.gather(1, best.indices.unsqueeze(-1).expand(-1, -1, 4))
        return {"boxes": chosen, "scores": best.values, "classes": classes.gather(1, best.indices)}


class Classes(nn.Module):
    """The detector as it is trained: by the most likely digit of an image."""

    def __init__(self, detector: Detector) -> None:
        super().__init__()
        self.detector = detector

    def forward(self, image: Tensor) -> Tensor:
        return self.detector.digit(self.detector.body(image)).flatten(2).amax(-1)


class Quantisable(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.start, self.end = torch.ao.quantization.QuantStub(), torch.ao.quantization.DeQuantStub()
        self.first, self.second = nn.Linear(64, 32), nn.Linear(32, 10)

    def forward(self, pixels: Tensor) -> Tensor:
        return self.end(self.second(torch.relu(self.first(self.start(pixels)))))


class Tabular(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.tables = nn.ModuleList([nn.Embedding(3, 2), nn.Embedding(9, 3)])
        self.norm = nn.BatchNorm1d(3)
        self.layers = nn.Sequential(nn.Linear(8, 32), nn.ReLU(), nn.BatchNorm1d(32), nn.Linear(32, 1))

    def forward(self, codes: Tensor, numbers: Tensor) -> Tensor:
        embedded = [table(codes[:, place]) for place, table in enumerate(self.tables)]
        return self.layers(torch.cat([*embedded, self.norm(numbers)], 1))


class Branching(nn.Module):
    """Scales only measures that look unscaled."""

    def __init__(self) -> None:
        super().__init__()
        self.layers = nn.Sequential(nn.Linear(30, 16), nn.ReLU(), nn.Linear(16, 2))

    def forward(self, measures: Tensor) -> Tensor:
        if bool(measures.max() > 100):
            measures = measures / 1000
        return self.layers(measures)
