// The size of the files that a browser loads before it shows the first page.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { loadAssets } from "../../../../deploy/dashboard/server/http/assets.ts";
import { bundleDashboard } from "../../../../deploy/packaging/dashboard.ts";

/** Matches links in HTML and static imports, but not `import("./name")`. */
const REFERENCE = /(?:="\/assets|(?:from|import)\s*"\.)\/([^"]+)"/g;

test("the first page is under 60 KB compressed, without uPlot, xterm.js and CodeMirror", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/tsswarm-page-`);
  t.after(() => rmSync(dir, { recursive: true }));
  await bundleDashboard(dir);
  const { files, page, script } = loadAssets(dir);
  const loaded = new Set([page]);
  let sizeBytes = 0;
  for (const asset of loaded) {
    const text = (await asset.body("identity")).toString();
    assert.doesNotMatch(text, /"u-cursor-x"|"xterm-viewport"|"cm-scroller"/);
    sizeBytes += (await asset.body("gzip")).length;
    for (const [, name] of text.matchAll(REFERENCE))
      loaded.add(files.get(`/assets/${name}`) ?? assert.fail(`${name} is missing`));
  }
  assert.ok(loaded.has(files.get(script) ?? assert.fail("the page has no script")));
  assert.ok(sizeBytes < 60_000, `${sizeBytes} bytes`);
});
