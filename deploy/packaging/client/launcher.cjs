#!/usr/bin/env -S node --
// Starts the client package's CLI. Without the --, Node itself would read the file of tsswarm's --env-file flag.

if (Number.parseInt(process.versions.node, 10) >= 26) void import("./lib/cli.js");
else {
  process.stderr.write(`tsswarm needs Node.js 26 or later, but this is ${process.version}\n`);
  process.exitCode = 1;
}
