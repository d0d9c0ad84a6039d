# Prints the script that cloud-init makes of the commands of user data, and of one command of a later part.
import sys

import yaml
from cloudinit import util

with open(sys.argv[1]) as user_data:
    print(util.shellify(yaml.safe_load(user_data)["runcmd"] + [sys.argv[2]]))
