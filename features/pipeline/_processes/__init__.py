"""How the processes of jobs are forked, and how they end."""
