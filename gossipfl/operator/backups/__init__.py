"""Makes the owner of a cluster independent of any one device.

archive.py     the encrypted file
saving.py      writes the operator's directory into such a file
reminder.py    asks for the first backup
restoring.py   finds the place for its content on this computer, and writes it there
merging.py     keeps the newer of a backup and of what this computer knows
succession.py  puts a new device into a restored cluster, instead of a second one
"""
