from tests.exchange.export.trainers.jobs.project import project

__all__ = ["project"]
