"""Drafting the plan in Snakemake's main process, from its config and its resource settings."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from features.cluster.options import UNKNOWN_SUBMISSION, read_submission_options
from features.cluster.resources import Resources, resources_of_own_environment, resources_of_rules, resources_of_run
from features.config.schema import Config
from features.errors import ConfigError
from features.pipeline.checks.config_errors import check_requested_config
from features.pipeline.checks.trainable import UntrainableModels
from features.pipeline.planning.planner import PlanDraft, draft_plan
from features.pipeline.snakemake.embedding import Import
from features.pipeline.snakemake.snakemake_config import reparse_config
from features.pipeline.state.plan import OWN_ENVIRONMENT, PLAN_VARIABLE
from features.video.image_folders.image_rate import remembering_rates


def _preset_plan_folder() -> Path | None:
    """Return the folder that the caller has made for this run's plan. One that has a plan belongs to another run."""
    folder = Path(os.environ[PLAN_VARIABLE]) if PLAN_VARIABLE in os.environ else None
    return folder if folder and folder.is_dir() and not (folder / "plan.zip").exists() else None


def _reject_storage_provider(run: Any) -> None:
    """Raise ConfigError if Snakemake would move the receipts and logs away from their plan."""
    if provider := run.storage_settings.default_storage_provider:
        raise ConfigError(
            f"the pipeline needs a shared file system, and cannot use a default storage provider ({provider}); "
            "remove default-storage-provider and shared-fs-usage from the profile or the command line"
        )


def _draft(
    config: Config, named: str, folder: Path | None, resources: Resources, by_rule: Mapping[str, Resources]
) -> tuple[PlanDraft, str]:
    """Draft the plan. If its models are untrainable, drop them and return why: the targets may not need them."""
    devices = {rule: each.device for rule, each in by_rule.items()}

    def draft(chosen: Config) -> PlanDraft:
        # The disk space is checked once the targets are known.
        return draft_plan(
            chosen,
            resources.groups,
            named,
            folder,
            devices,
            lambda rule: by_rule.get(rule, resources),
            check_space=False,
        )

    try:
        return draft(config), ""
    except UntrainableModels as error:
        return draft(config.model_copy(update={"models": ()})), str(error)


@dataclass(frozen=True)
class Drafted:
    """A plan with the resources that it was made for. `untrainable` says why it lacks the config's models."""

    draft: PlanDraft
    resources: Resources
    by_rule: Mapping[str, Resources]
    untrainable: str


@remembering_rates()
def draft_for_snakemake(
    config: Mapping[str, Any], named: str, run: Any, imported: Import | None, earlier: Sequence[Config]
) -> Drafted:
    """Check a config, and draft its plan. `earlier` are the configs of the Snakefile's other imports."""
    if not run.modifier.skip_configfile:  # as a module, it gets its config from another workflow
        config = reparse_config(config, run.configfiles, run.config_settings.config_args)
    checked = check_requested_config(config)
    _reject_storage_provider(run)

    settings = run.resource_settings
    if imported:
        checked = imported.with_prefix(checked)
        settings = imported.resource_settings()
        named = imported.config_name(named, checked, earlier)
    submission = read_submission_options() if settings.nodes else UNKNOWN_SUBMISSION
    resources = resources_of_run(checked.device, settings, submission)
    by_rule = resources_of_rules(checked.device, settings, submission)
    if any("python" in entry for entry in checked.models):
        by_rule[OWN_ENVIRONMENT] = resources_of_own_environment(checked.device, settings, submission)
    checked = checked.model_copy(update={"device": resources.device})
    draft, untrainable = _draft(checked, named, None if earlier else _preset_plan_folder(), resources, by_rule)
    draft = replace(draft, plan=replace(draft.plan, on_cluster=not resources.shared))

    gpus = by_rule.get(OWN_ENVIRONMENT, resources).gpus
    if resources.shared and gpus and "gpu" not in run.global_resources:
        run.register_resource("gpu", gpus)  # or Snakemake would start more jobs than there are GPUs
    return Drafted(draft, resources, by_rule, untrainable)
