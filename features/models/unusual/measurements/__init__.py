"""What the cues measure with: speeds, the background, people's kinematics and hourly activity."""
