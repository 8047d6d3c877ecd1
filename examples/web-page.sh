#!/bin/sh
# An exported model in a web page. All files come from this computer, and no reading leaves the browser.
# Needs Node.js 26 with npm, which installs the runtime.
#
#     sh web-page.sh        # then open the address that it prints; Ctrl-C ends it
set -eu
gossipfl train --data readings.csv --target activity --output watch.model
gossipfl export web/activity.onnx --model watch.model

cd web
[ -d node_modules/onnxruntime-web ] || npm install --no-save onnxruntime-web@1.31.1
exec python3 -m http.server --bind 127.0.0.1 "${PORT:-8000}"
