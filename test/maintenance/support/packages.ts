// Small archives for lab hosts. Their install.sh links the lab's copy of the bundle into the host's own installation.

import assert from "node:assert/strict";
import { type Lab, labDir } from "../../../deploy/lab/lab.ts";
import { writeFile } from "../../../deploy/packaging/package/tree.ts";
import { ROOT } from "../../../deploy/packaging/target.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import { runProgram } from "../../cluster/support/program.ts";

/** The bundler may wrap a line anywhere inside a string. */
const LEADING = '"this manager is now the leader"'.split("").join(String.raw`(\\\n)?`);
/** A patch that makes the daemon exit when it becomes the leader. */
export const CANNOT_LEAD = `sed -zEi 's/${LEADING}/process.exit(1)/' dist/*.js`;

export async function shell(script: string, env: Readonly<Record<string, string>> = {}): Promise<void> {
  const { code, stderr } = await runProgram(["sh", "-euc", script], { env });
  assert.equal(code, 0, stderr);
}

export function copyBundle(lab: Lab): Promise<void> {
  const bundle = `${labDir(lab.name)}/bundle`;
  return shell(`mkdir ${bundle}
    tar -C '${ROOT}' -c --exclude='*.map' --exclude='*.tar' package.json dist deploy/bin deploy/launch.sh | tar -C ${bundle} -x
    ln -s '${ROOT}/node_modules' ${bundle}
    touch ${bundle}/installed-files`);
}

/** `patch` runs in the new installation. Its files are hard links, so it must replace them, as `sed -i` does. */
export function installFiles(lab: Lab, revision: number, patch = ":"): string {
  return `cd "$TSSWARM_TEST_HOST_ROOT"
    rm -rf tsswarm.new
    cp -al ${labDir(lab.name)}/bundle tsswarm.new
    echo ${VERSION}-${revision} > tsswarm.new/package-version
    (cd tsswarm.new; ${patch})
    rm -rf tsswarm
    mv tsswarm.new tsswarm`;
}

/** Returns the archive's path. Hosts start with revision 1. */
export async function buildArchive(lab: Lab, revision: number, patch?: string): Promise<string> {
  const dir = `${labDir(lab.name)}/packages/${revision}`;
  const name = `tsswarm-${VERSION}-linux-${process.arch}`;
  writeFile(`${dir}/${name}/files/usr/local/lib/tsswarm/package-version`, `${VERSION}-${revision}\n`);
  const script = `#!/bin/sh\nset -eu\n${installFiles(lab, revision, patch)}\nsystemctl restart tsswarmd || true\n`;
  writeFile(`${dir}/${name}/install.sh`, script, 0o755);
  await shell(`tar -C ${dir} -czf ${dir}/${name}.tar.gz ${name}`);
  return `${dir}/${name}.tar.gz`;
}
