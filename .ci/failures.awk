# Prints the last lines of each failed test's output, and the tests that have not ended, so that the end of a long log says
# what went wrong.
/^test .* has been running for over / { running[$2] }
/^test .* \.\.\. / { delete running[$2] }
END { for (test in running) print "test " test " ... FAILED: it has not ended" }
/^---- .* stdout ----$|^failures:$/ {
  if (name) {
    print name
    for (i = n > 20 ? n - 20 : 0; i < n; i++) print kept[i]
  }
  name = /^-/ ? $0 : ""
  n = 0
  next
}
name && NF { kept[n++] = substr($0, 1, 300) }
