"""The descriptions of features in `snakemake --list-rules`."""

from dataclasses import dataclass

from features.errors import ConfigError
from features.registry import find
from features.store.layout import kind_of


@dataclass(frozen=True)
class TargetDescription:
    """The first line of a feature's docstring. It is looked up when printed, so a run imports no unused feature."""

    name: str

    def __str__(self) -> str:
        kind = kind_of(self.name)
        if kind != self.name:
            return f"Target: the variant {self.name.removeprefix(f'{kind}-')!r} of {kind}."
        try:
            summary = (find("feature", kind).__doc__ or f"The feature {kind} of a plug-in.").strip().splitlines()[0]
        except (ImportError, ConfigError) as error:
            summary = f"The feature {kind} of a plug-in that cannot be loaded: {error}"
        return f"Target: {summary}"
