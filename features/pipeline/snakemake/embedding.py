"""One import of the pipeline by another Snakefile: its name, its rules and its share of Snakemake's options."""

import hashlib
import os
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import unquote

from features.cluster.rule_names import STEP_RULES
from features.config.schema import Config
from features.pipeline.state.plan import PLAN_VARIABLE


@dataclass(frozen=True, eq=False)
class Import:
    """A `use rule ... from` or an `include` of the pipeline's Snakefile.

    run       Snakemake's workflow object
    modifier  Snakemake's description of the statement: its module, and which rules it takes under which names
    source    the path or URL of the pipeline's Snakefile
    config    the config that it was given
    """

    run: Any
    modifier: Any
    source: str
    config: Mapping[str, Any]

    @property
    def id(self) -> str:
        """12 hex digits that identify the import in every run and job, in whichever order the modules are read."""
        snakefile = Path(self.run.main_snakefile).name
        name = (snakefile, self.modifier.namespace, self.modifier.modify_rulename("survey"))
        return hashlib.sha256(ascii(name).encode()).hexdigest()[:12]

    @property
    def variable(self) -> str:
        """The environment variable that passes this import's plan folder to jobs."""
        return f"{PLAN_VARIABLE}_{self.id.upper()}"

    def continues(self, earlier: Import) -> bool:
        """Return whether this statement adds or modifies rules of an earlier one, and so needs the same plan.

        Snakemake reads a module's Snakefile again for each `use rule`.
        """
        new, old = self.modifier, earlier.modifier
        same_names = (
            old.avail_rulename(rule) in (None, new.avail_rulename(rule)) for rule in new.rule_whitelist or ["survey"]
        )
        return (new.namespace, self.config) == (old.namespace, earlier.config) and all(same_names)

    def with_prefix(self, config: Config) -> Config:
        """Move the work folder below the module's `prefix`. Snakemake then leaves the absolute paths alone."""
        work = Path(self.modifier.path_modifier.replace_prefix(f"{config.work}/"))
        return config if work == config.work else config.model_copy(update={"work": work.absolute()})

    def config_name(self, named: str, config: Config, earlier: Sequence[Config]) -> str:
        """Name the config. A second import of a dataset needs its own name, or it replaces the first's manifest."""
        own, *others = ((each.store[0], each.dataset, each.own_folder) for each in (config, *earlier))
        return f"{named} module={self.modifier.namespace}" if own in others else named

    def resource_settings(self) -> Any:
        """Return Snakemake's settings with `set-resources` only for this import's rules, under their original names."""
        settings = self.run.resource_settings
        before, _, after = map(re.escape, self.modifier.modify_rulename("*").partition("*"))
        pattern = re.compile(rf"{before}(.+_batch|{'|'.join(STEP_RULES.values())}){after}")
        overrides = (settings.overwrite_resources or {}).items()
        own = {match[1]: resources for rule, resources in overrides if (match := pattern.fullmatch(rule))}
        return replace(settings, overwrite_resources=own)

    def foreign_rules(self) -> set[str]:
        """Return the names of the other workflow's own rules, which may replace ours, as `all` often does."""
        return {rule.name for rule in self.run.rules if not _own_file(rule.snakefile, self.source)}

    def forces_artifacts(self, dry: bool) -> bool:
        """Return whether the user forces what only the store decides. The report and foreign rules may be forced."""
        settings = self.run.dag_settings
        files = {rule.name: _own_file(rule.snakefile, self.source) for rule in self.run.rules}
        if settings.forceall and not dry and all(files.values()):
            return True
        targets = settings.targets or [self.run.default_target]
        forced = {*settings.forcerun, *(targets if settings.forcetargets else ())}
        return any(files.get(name, "") not in ("", "rules/report.smk") for name in forced)


def around_real_run(run: Any, before: Callable[[Any], None], after: Callable[[], None] | None = None) -> None:
    """Call `before` with the `executor_plugin` and `executor_settings` of a real run, and `after` if it succeeds.

    Snakemake ignores a module's handlers, and calls no input function of rules that the targets do not need.
    """
    execute = run.execute

    def execute_between_hooks(**options: Any) -> Any:
        if options["executor_plugin"].common_settings.dryrun_exec:
            return execute(**options)
        before(SimpleNamespace(**options))
        result = execute(**options)
        if after:
            after()
        return result

    run.execute = execute_between_hooks


def current_import(run: Any, config: Mapping[str, Any]) -> Import | None:
    """Describe the import that Snakemake is reading; None if the pipeline is the main workflow."""
    files = [file.get_path_or_uri(secret_free=True) for file in getattr(run, "included_stack", ())]
    if len(files) < 2 or (run.modifier.is_main_snakefile() and _own_file(files[0], files[-1])):
        return None
    return Import(run, run.modifier, files[-1], dict(config))


def _own_file(file: Any, source: str) -> str:
    """Return a file's name within the pipeline whose Snakefile is `source`; "" for a foreign file.

    Both are paths or URLs. A URL may continue after the name, as in `/raw?ref=main`.
    """
    if hasattr(file, "get_path_or_uri"):  # a rule made by `use rule ... with` has an object
        file = file.get_path_or_uri(secret_free=True)
    file, source = (os.path.normpath(Path(unquote(str(each))).absolute()) for each in (file, source))
    before, _, after = map(re.escape, source.rpartition("Snakefile"))
    match = re.fullmatch(rf"{before}((?:workflow/)?Snakefile|rules/\w+\.smk){after}", file)
    return match[1] if match else ""
