from tests.exchange.export.trainers.jobs.project import project, with_poses

__all__ = ["project", "with_poses"]
