"""The LAD2000 ConvLSTM network, with the parameter names of AED_T in wanboyang/anomaly_detection_LAD2000 @ca51f97."""

import torch
from torch import Tensor, nn
from torch.nn import functional

from features.models.lad.recipe import LadRecipe
from features.models.networks import Precision, autocast

HIDDEN_CHANNELS = 128
MAP_SIZE = 4
SCORES_PER_CLIP = 16  # as in the reference code, one score for each of a clip's 16 frames


class ConvLstmCell(nn.Module):
    """A convolutional LSTM over 4x4 maps, without peepholes or a forget-gate bias offset."""

    def __init__(self, channels: int, precision: Precision) -> None:
        super().__init__()
        self.channels = channels
        self.precision = precision
        self.Gates = nn.Conv2d(channels + HIDDEN_CHANNELS, 4 * HIDDEN_CHANNELS, 3, padding=1)

    def forward(self, maps: Tensor) -> Tensor:
        """Map inputs (steps, n, channels, 4, 4) to the hidden states of all steps, (steps, n, 128, 4, 4)."""
        # Both states start at zero, so the first step leaves out their terms.
        hidden = None
        cell = None
        outputs = []
        for from_input in self._input_gates(maps):
            gates = from_input if hidden is None else from_input + self._recurrent_gates(hidden)
            input_gate, forget_gate, output_gate, candidate = gates.chunk(4, dim=1)

            update = input_gate.sigmoid() * candidate.tanh()
            cell = update if cell is None else forget_gate.sigmoid() * cell + update
            hidden = output_gate.sigmoid() * cell.tanh()
            outputs.append(hidden)
        return torch.stack(outputs)

    def _input_gates(self, maps: Tensor) -> Tensor:
        """Compute the input term of the gates, with the bias. It needs no state, so all steps are batched."""
        with autocast(self.precision, maps.device):
            weight = self.Gates.weight[:, : self.channels]
            gates = functional.conv2d(maps.flatten(0, 1), weight, self.Gates.bias, padding=1)
        return gates.float().view(*maps.shape[:2], *gates.shape[1:])

    def _recurrent_gates(self, hidden: Tensor) -> Tensor:
        """Compute the recurrent term of the gates from the previous hidden state."""
        with autocast(self.precision, hidden.device):
            weight = self.Gates.weight[:, self.channels :]
            return functional.conv2d(hidden, weight, padding=1).float()


class MlpHead(nn.Module):
    """Two linear layers without bias."""

    def __init__(self, out: int) -> None:
        super().__init__()
        self.fc_1 = nn.Linear(1024, 512, bias=False)
        self.fc_2 = nn.Linear(512, out, bias=False)

    def forward(self, hidden: Tensor) -> Tensor:
        """Map (n, 1024) to (n, out)."""
        output: Tensor = self.fc_2(functional.relu(self.fc_1(hidden)))
        return output


class LadNetwork(nn.Module):
    """Maps each window of `max_seqlen` clips to class logits, and to 16 scores in 0..1 per clip.

    Features are reshaped to 4x4 maps: channel c, row r, column s is dimension 16 c + 4 r + s. This follows the
    reference code, although pooled features have no spatial structure.
    """

    def __init__(self, channels: int, classes: int, recipe: LadRecipe) -> None:
        super().__init__()
        self.convlstm1 = ConvLstmCell(channels // MAP_SIZE**2, recipe.precision)
        self.convlstm2 = ConvLstmCell(HIDDEN_CHANNELS, recipe.precision)
        self.fc_down = nn.Linear(HIDDEN_CHANNELS * MAP_SIZE**2, 1024)
        self.cls_head = MlpHead(classes)
        self.reg_head = MlpHead(SCORES_PER_CLIP * recipe.max_seqlen)

    def forward(self, windows: Tensor) -> tuple[Tensor, Tensor]:
        """Map windows (n, max_seqlen, channels) to logits (n, classes) and scores (n, max_seqlen, 16)."""
        count, steps = windows.shape[:2]
        maps = windows.transpose(0, 1).reshape(steps, count, -1, MAP_SIZE, MAP_SIZE)

        states = self.convlstm2(self.convlstm1(maps))
        last_state = states[-1].flatten(1)
        hidden = functional.relu(self.fc_down(last_state))

        class_logits = self.cls_head(hidden)
        scores = self.reg_head(hidden).sigmoid()
        return class_logits, scores.view(count, steps, SCORES_PER_CLIP)
