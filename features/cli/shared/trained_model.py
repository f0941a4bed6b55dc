"""Selection of the trained model that --model names."""

from features.errors import ConfigError
from features.installation import find_config_file
from features.store.library import Library


def select_trained_model(library: Library, named: str | None) -> str:
    """Return the dataset or config file whose models to use: `named`, or else the only trained dataset.

    Other projects' models are used only if this project has none of that name. Raises ConfigError, listing the trained
    datasets, if there is no unique match.
    """
    from features.config.trained.loading import trained_datasets
    from features.config.trained.lookup import runs_of_config, training_manifests, with_all_projects

    if named and (training_manifests(library, named) or runs_of_config(library, named)):
        return named
    if named and runs_of_config(library, bundled := str(find_config_file(named))):
        return bundled
    trained = (not named and trained_datasets(library)) or trained_datasets(with_all_projects(library))
    if named is not None or len(trained) != 1:
        hint = f"available: {', '.join(trained)}" if trained else "none exists yet; start with features run VIDEOS"
        raise ConfigError(f"--model {named or 'NAME'}: expected the name of a trained model; {hint}")
    return trained[0]
