"""The inputs, rows and measurements of speed.py."""
