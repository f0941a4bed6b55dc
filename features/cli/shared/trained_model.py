"""Selection of the trained model that --model names."""

from features.errors import ConfigError
from features.store.library import Library


def select_trained_model(library: Library, named: str | None) -> str:
    """Return the dataset or config file whose models to use: `named`, or else the only trained dataset.

    Other projects' models are used only if this project has none of that name. Raises ConfigError, listing the trained
    datasets, if there is no unique match.
    """
    from features.config.trained import _all_projects, _training_manifests, trained_datasets

    if named and (_training_manifests(library, named) or any(root.config == named for root in library.roots)):
        return named
    trained = (not named and trained_datasets(library)) or trained_datasets(_all_projects(library))
    if named is not None or len(trained) != 1:
        hint = f"available: {', '.join(trained)}" if trained else "none exists yet; start with features run VIDEOS"
        raise ConfigError(f"--model {named or 'NAME'}: expected the name of a trained model; {hint}")
    return trained[0]
