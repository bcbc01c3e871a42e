"""Assigns files to splits as a stored training did, so that an evaluation knows which rows the model has learnt."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from polyshare.toolkit.data import split_names
from polyshare.toolkit.data.files.sources import Source

_JOINED_SINCE = 2  # the first revision of the layout that knows names such as datatest.txt


def of_revision(sources: Sequence[Source], revision: int) -> Mapping[Source, str | None]:
    """The split of each file by an earlier `revision` of the rules, which a stored training has used.

    Up to revision 2, most mentions of a split counted. Revision 1 also stands for a user's own program. In revision 1,
    if no file mentions training, a mention counts only if the current rules find a split too.
    """
    current = split_names.of_files(sources)
    splits = {one: split_names.mentioned(one.name.split("/")) for one in sources}
    if revision >= _JOINED_SINCE:
        splits = {one: split or current[one] for one, split in splits.items()}
    if "train" in splits.values():
        return splits
    if revision < _JOINED_SINCE:
        return {one: split and current[one] for one, split in splits.items()}
    plain_stems = tuple(one.stem for one in sources if splits[one] is None)

    def counts(source: Source) -> bool:
        first_words = (re.split(r"[\W_\d]", name.lower())[0] for name in (*source.folders, source.stem))
        return source.stem.startswith(plain_stems) or any(word in split_names.BY_WORD for word in first_words)

    return {one: split if counts(one) else None for one, split in splits.items()}
