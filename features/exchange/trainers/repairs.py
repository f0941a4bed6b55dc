"""Edits that several repositories need with today's libraries or in a job. They also work with older versions."""

from features.exchange.trainers.steps import Environment, Replace

# Unlike a mock, this keeps none of its arguments, which may be all scores of each test.
NO_DASHBOARD = 'type("Off", (), {"__getattr__": lambda *_: lambda *_, **__: None})()'
UNSAFE_LOADING = Environment(
    "It loads only files that it has saved in this copy, but torch 2.6 rejects their NumPy arrays",
    "TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD",
    "1",
)

ONE_LIGHTNING_PROCESS = Environment(
    "With this job name, Lightning does not expect a process for each of the job's tasks", "SLURM_JOB_NAME", "bash"
)


def keep_given_gpu(file: str, option: str) -> Replace:
    """Let the job's `CUDA_VISIBLE_DEVICES` win over `option`, the expression that the code assigns to it."""
    return Replace(
        "It would take the machine's first GPU, even if that belongs to another job",
        file,
        {f"os.environ['CUDA_VISIBLE_DEVICES'] = {option}": f"os.environ.setdefault('CUDA_VISIBLE_DEVICES', {option})"},
    )


def repair_clip_loader(file: str) -> Replace:
    """Let a copy of OpenAI's CLIP import `packaging` directly, and still read its weights, which are TorchScript."""
    texts = {
        "from pkg_resources import packaging": "import packaging.version",
        "torch.jit.load(": "torch.jit._serialization.load(",
    }
    return Replace("Setuptools has dropped pkg_resources, and torch 2.16 has dropped torch.jit.load", file, texts)


def numpy_int(*files: str) -> Replace:
    """Replace the removed alias `np.int` by the built-in `int`."""
    return Replace("NumPy 1.24 has dropped np.int", files, {"np.int": "int"})


def unused_import(module: str, *files: str) -> Replace:
    """Remove `import module`, so that its package need not be installed."""
    return Replace(f"It imports {module}, which it never uses", files, {f"import {module}": "pass"})


def no_visdom(file: str, call: str = "visdom.Visdom(env=env, **kwargs)") -> Replace:
    """Remove the import of Visdom, and replace `call`, which creates its client, by an object that plots nothing."""
    reason = "It plots to a server with Visdom, which pip cannot build with today's setuptools"
    return Replace(reason, file, {"import visdom": "pass", call: NO_DASHBOARD})


def shuffle_on_cpu(file: str) -> Replace:
    """Make `RandomSampler` use NumPy's generator, before the file's main block runs."""
    shuffle = "lambda self: iter(np.random.permutation(len(self)).tolist())"
    return Replace(
        "From torch 1.9 on, its loaders cannot shuffle, because its tensors are on the GPU by default",
        file,
        {"if __name__ ==": f"torch.utils.data.RandomSampler.__iter__ = {shuffle}\nif __name__ =="},
    )
