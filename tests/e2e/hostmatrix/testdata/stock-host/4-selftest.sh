# The last command of the installation.
selftest
