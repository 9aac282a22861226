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

/** A checkout whose bundle is built. */
export interface Source {
  readonly root: string;
  readonly version: string;
}

export const THIS_SOURCE: Source = { root: ROOT, version: VERSION };

export interface LabPackage {
  /** Hosts start with revision 1. */
  readonly revision: number;
  /** Runs in the new installation. Its files are hard links, so it must replace them, as `sed -i` does. */
  readonly patch?: string;
  readonly version?: string;
}

export function copyBundle(lab: Lab, { root, version }: Source): Promise<void> {
  const bundle = `${labDir(lab.name)}/bundle-${version}`;
  return shell(`mkdir ${bundle}
    tar -C '${root}' -c --exclude='*.map' --exclude='*.tar' package.json dist deploy/bin deploy/launch.sh | tar -C ${bundle} -x
    ln -s '${root}/node_modules' ${bundle}
    [ ! -e '${root}/haproxy' ] || ln -s '${root}/haproxy' ${bundle}
    touch ${bundle}/installed-files`);
}

export function installFiles(lab: Lab, { patch = ":", revision, version = VERSION }: LabPackage): string {
  return `cd "$TSSWARM_TEST_HOST_ROOT"
    rm -rf tsswarm.new
    cp -al ${labDir(lab.name)}/bundle-${version} tsswarm.new
    echo ${version}-${revision} > tsswarm.new/package-version
    (cd tsswarm.new; ${patch})
    rm -rf tsswarm
    mv tsswarm.new tsswarm`;
}

/** Returns the archive's path. */
export async function buildArchive(lab: Lab, contents: LabPackage): Promise<string> {
  const { revision, version = VERSION } = contents;
  const dir = `${labDir(lab.name)}/packages/${version}-${revision}`;
  const name = `tsswarm-${version}-linux-${process.arch}`;
  writeFile(`${dir}/${name}/files/usr/local/lib/tsswarm/package-version`, `${version}-${revision}\n`);
  const script = `#!/bin/sh\nset -eu\n${installFiles(lab, contents)}\nsystemctl restart tsswarmd || true\n`;
  writeFile(`${dir}/${name}/install.sh`, script, 0o755);
  await shell(`tar -C ${dir} -czf ${dir}/${name}.tar.gz ${name}`);
  return `${dir}/${name}.tar.gz`;
}
