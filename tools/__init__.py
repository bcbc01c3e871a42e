"""Programs for maintainers. `make generate` writes the derived files with them; none is part of the product."""
