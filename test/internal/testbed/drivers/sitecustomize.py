"""Python runs this when a service starts: less garbage collection, for some more memory."""

import gc

gc.set_threshold(50_000)
