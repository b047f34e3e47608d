import sys
from pathlib import Path

SOURCE = str(Path(__file__).parent.parent / "src")
sys.path.insert(0, SOURCE)
