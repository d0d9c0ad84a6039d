# Prints a TOML file with conf_template set in the cni table of a plugin. It is no full
# parser: containerd-pods.sh checks the result.

# bare returns a line without comment, quotes, brackets and spaces.
function bare(text) {
  sub(/#.*/, "", text)
  gsub(/["' \t\r]|\[|\]/, "", text)
  return text
}

BEGIN {
  cni = "plugins." plugin ".cni."
  setting = "conf_template = \"" template "\""
}

/^[ \t]*\[/ {
  table = bare($0) "."
  print
  if (table == cni) {
    match($0, /^[ \t]*/)
    print substr($0, 1, RLENGTH) "  " setting
    added = 1
  }
  next
}

# The same setting as a comment would be a duplicate key for whoever restores it.
table == cni && index($0, "# " setting) { next }

{
  key = bare($0)
  sub(/=.*/, "", key)
  path = table key
}

# cni = { ... }
path "." == cni {
  if (!sub(/conf_template[ \t]*=[ \t]*(""|'')/, setting) && !sub(/[{][ \t]*[}]/, "{ " setting " }")) {
    sub(/[{]/, "{ " setting ",")
  }
  added = 1
}

# cni.bin_dir = ...
!added && index(path, cni) == 1 && match($0, /cni["']?[ \t]*[.]/) {
  print substr($0, 1, RSTART + RLENGTH - 1) setting
  added = 1
}

path != cni "conf_template" { print }

END {
  if (!added) {
    print "\n[plugins.\"" plugin "\".cni]\n  " setting
  }
}
