"""Libraries write only through a file object of ours, because many of them drop the errors of a full disk.

`features/utils/files/output_files.py` has the safe ways. FFmpeg and `torch.save` keep their paths, since they check
each write, and so does Python's own library.
"""

import ast
import re

import pytest

from tests.support.paths import PROJECT

PACKAGE = PROJECT / "features"
# The calls whose result may be written to. Some libraries only call `write`, so Python's buffered files do as well.
NO_DESCRIPTOR = {"OutputFile", "UnalignedFile", "BytesIO", "StringIO", "pipe_to"}
ANY_FILE = {*NO_DESCRIPTOR, "open", "replacing_file"}
# A function's full name -> the position of its file argument, and what that may be.
WRITERS = {
    r"numpy\.(save|lib\.format\.write_array)": (0, NO_DESCRIPTOR),
    r"numpy\.(savetxt|savez|savez_compressed)": (0, ANY_FILE),
    r"joblib\.dump|pyarrow\..*\.write_(table|feather|csv)|onnx\.save(_model)?": (1, NO_DESCRIPTOR),
    r"scipy\.io\.(.*\.)?(savemat|mmwrite|write)|pyarrow\..*(Writer|new_file|new_stream)": (0, NO_DESCRIPTOR),
    r".*\.(savefig|imsave|PdfPages)": (0, NO_DESCRIPTOR),
    r".*\.tofile|cv2\.(imwrite.*|VideoWriter|FileStorage)|safetensors\..*\.save_(file|model)": (0, set()),
}
# A function that also reads -> the position and the default of its mode.
OPENERS = {
    r"numpy\.memmap": (2, "r+"),
    r"numpy\.lib\.format\.open_memmap": (1, "r+"),
    r"(h5py|.*import_h5py\(\))\.File|(.*\.)?open_hdf5|(.*\.)?FileIO": (1, "r"),
}
# In a module that imports one of these, `save` is taken to be theirs.
HAVE_SAVE_METHODS = {"PIL", "fontTools", "rerun"}
# The functions that make such a call safe.
EXCEPTIONS = [
    "exchange/view/rerun_viewer.py: _viewing",  # a pipe to the viewer, which stores nothing
    "store/formats/hdf5.py: open_hdf5",  # its callers are checked
    "store/formats/hdf5.py: __init__",  # through `_SafeFile`
    "store/formats/hdf5.py: _compressed_size",  # in memory
    "utils/files/output_files.py: map_temporary_array",
]


def imported_names(tree):
    """Return each name that a module imports, anywhere, with its full name."""
    names = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            for alias in node.names:
                if isinstance(node, ast.ImportFrom):
                    names[alias.asname or alias.name] = f"{node.module}.{alias.name}"
                else:
                    top = alias.name.partition(".")[0]
                    names[alias.asname or top] = alias.name if alias.asname else top
    return names


def calls(node, scope):
    """Yield each call with its innermost function."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Call):
            yield child, scope
        yield from calls(child, child if isinstance(child, ast.FunctionDef) else scope)


def origins(value, scope):
    """Return the names of the calls that an argument comes from, with "" for anything else."""
    if isinstance(value, ast.NamedExpr):
        return origins(value.value, scope)
    if isinstance(value, ast.Call):
        is_raw = any(keyword.arg == "buffering" for keyword in value.keywords)
        return {"" if is_raw else ast.unparse(value.func).rpartition(".")[2]}
    found = set()
    for node in ast.walk(scope) if isinstance(value, ast.Name) else ():
        match node:
            case ast.withitem(source, ast.Name(name)) | ast.Assign([ast.Name(name)], ast.Call() as source):
                if name == value.id and source is not value:
                    found |= origins(source, scope)
    return found or {""}


def is_unsafe(call, scope, names):
    first, dot, rest = ast.unparse(call.func).partition(".")
    name = ({"parquet": "pyarrow.parquet"} | names).get(first, first) + dot + rest  # pyarrow is imported by its name
    keywords = {keyword.arg: keyword.value for keyword in call.keywords}

    for pattern, (position, default) in OPENERS.items():
        if re.fullmatch(pattern, name):
            mode = call.args[position] if position < len(call.args) else keywords.get("mode", ast.Constant(default))
            return not (isinstance(mode, ast.Constant) and mode.value in ("r", "rb", "c"))

    writers = dict(WRITERS)
    if HAVE_SAVE_METHODS & {full.partition(".")[0] for full in names.values()}:
        writers[r"(?!torch\.).*\.save"] = (0, NO_DESCRIPTOR)
    for pattern, (position, allowed) in writers.items():
        if re.fullmatch(pattern, name):
            return position >= len(call.args) or not origins(call.args[position], scope) <= allowed
    return False


def unsafe_functions(code):
    """Return the name of the function around each unsafe call."""
    tree = ast.parse(code)
    names = imported_names(tree)
    return [getattr(scope, "name", "module") for call, scope in calls(tree, tree) if is_unsafe(call, scope, names)]


@pytest.mark.integration
def test_no_library_gets_a_path_or_a_descriptor_to_write_to():
    found = [
        f"{path.relative_to(PACKAGE)}: {function}"
        for path in sorted(PACKAGE.rglob("*.py"))
        for function in unsafe_functions(path.read_text(encoding="utf-8"))
    ]
    assert found == EXCEPTIONS, (
        "call `write_array` or `save_array`, or pass `OutputFile(path)`; `savetxt` takes any open file"
    )


@pytest.mark.parametrize(
    "code",
    [
        "np.save(path, a)",
        "np.save(file=path, arr=a)",
        "with path.open('wb') as file: np.save(file, a)",
        "with path.open('wb', buffering=0) as file: np.savez(file, a)",
        "with OutputFile(path) as file: np.save(path, a)",
        "from numpy import save as store; store(path, a)",
        "np.savetxt(path, a)",
        "a.astype(int).tofile(OutputFile(path))",
        "np.memmap(path)",
        "np.lib.format.open_memmap(path, mode='w+')",
        "import cv2; cv2.imwrite(path, a)",
        "import h5py; h5py.File(path, 'w')",
        "from features.store.formats.hdf5 import open_hdf5; open_hdf5(path, mode)",
        "import io, joblib; joblib.dump(a, io.FileIO(path, 'w'))",
        "from PIL import Image; Image.fromarray(a).save(path, 'JPEG')",
        "figure.savefig(path)",
        "parquet.write_table(table, path)",
        "from scipy.io import savemat; savemat(path, {})",
        "from safetensors.torch import save_file; save_file(tensors, path)",
    ],
)
def test_an_unsafe_call_is_found(code):
    assert set(unsafe_functions(f"import numpy as np\ndef write():\n    {code}")) == {"write"}


@pytest.mark.parametrize(
    "code",
    [
        "with OutputFile(path) as file: np.save(file, a)",
        "with path.open('w') as file: np.savetxt(file, a)",
        "buffer = io.BytesIO(); figure.savefig(buffer)",
        "np.memmap(path, int, 'r')",
        "cache.save(path)",
        "'np.save(path, a)'",
    ],
)
def test_a_safe_call_passes(code):
    assert unsafe_functions(f"import numpy as np\ndef write():\n    {code}") == []
