"""What the name of a column, or a word in a cell, suggests.

Each file has the questions of one subject, on the words that `names.py` finds. An answer only
suggests: the caller acts on it if the readings do not contradict it. Other modules ask these
questions, and keep no list of such words.
"""
