"""The command that `features gc DATASET` advises for the pins that keep some of it."""

import argparse
from collections.abc import Collection

from features.cli.shared.advice import format_command
from features.cli.shared.arguments import DEFAULT_CONFIG
from features.store.garbage.keepers import RetentionReason
from features.store.garbage.references import References
from features.store.garbage.versions import group_by_run
from features.store.manifest import is_pin
from features.store.retention.pins import holder_id
from features.store.retention.roles import Role, role_of


def unpin_command(references: References, keeper: RetentionReason, args: argparse.Namespace) -> str:
    """Format the shell line that removes a keeper's pins, and spares other runs'. They may be another dataset's."""
    pins = [references.manifests[name] for name in keeper.manifests]
    datasets = [
        args.dataset if args.dataset in pin.datasets else min(pin.datasets, default=args.dataset) for pin in pins
    ]

    if _has_run_names(references, keeper) and _has_other_pins(references, keeper, datasets):
        # `--store` also ends the words of `--config`.
        in_store = _store_options(references.store.path)
        commands = {
            format_command(in_store, f"pin --remove {_run_options(references, name)}", dataset)
            for name, dataset in zip(keeper.manifests, datasets, strict=True)
        }
        return " && ".join(sorted(commands))

    # The config of `gc` would also select which runs are unpinned, so its store is named instead.
    store = args.store if args.config_file is DEFAULT_CONFIG else references.store.path
    return format_command(_store_options(store), "pin --remove", *sorted(set(datasets)))


def _run_options(references: References, pin_name: str) -> str:
    """Return the options that select a pin's run, and no other run of its project on the dataset."""
    pin = references.manifests[pin_name]
    rivals = {
        name: run
        for name, run in references.manifests.items()
        if run.project == pin.project and run.datasets.keys() == pin.datasets.keys()
    }
    return next(run.options for run in group_by_run(rivals) if pin_name in run.manifests)


def _store_options(store: object) -> argparse.Namespace:
    return argparse.Namespace(store=store, config_file=DEFAULT_CONFIG, project=None, config=[])


def _has_run_names(references: References, keeper: RetentionReason) -> bool:
    """A reader's pin and a legacy one lack the name that selects their run."""
    return all(role_of(name) is Role.PIN and references.manifests[name].config for name in keeper.manifests)


def _has_other_pins(references: References, keeper: RetentionReason, datasets: Collection[str]) -> bool:
    """Return whether the keeper's project has further pins of these datasets."""
    others = (run for name, run in references.manifests.items() if is_pin(name) and name not in keeper.manifests)
    return any(holder_id(run) == keeper.project_id and not set(datasets).isdisjoint(run.datasets) for run in others)
