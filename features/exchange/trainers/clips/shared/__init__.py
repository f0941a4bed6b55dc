"""What several trainers of clip features share."""
