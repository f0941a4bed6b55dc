from tests.programs.project import project, with_poses

__all__ = ["project", "with_poses"]
