"""The trainers of clip features, one module for each."""
