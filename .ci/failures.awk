# Prints the first panic and the last lines of each failed test's output, and the tests that have not ended, so that the end of
# a long log says what went wrong.
/^test .* has been running for over / { running[$2] }
/^test .* \.\.\. / { delete running[$2] }
END { for (test in running) print "test " test " ... FAILED: it has not ended" }
/^---- .* stdout ----$|^failures:$/ {
  if (name) {
    print name
    for (i = 0; i < n; i++) if (i >= n - 20 || panic >= 0 && i >= panic && i < panic + 4) print kept[i]
  }
  name = /^-/ ? $0 : ""
  n = 0
  panic = -1
  next
}
name && panic < 0 && / panicked at / { panic = n }
name && NF { kept[n++] = substr($0, 1, 300) }
