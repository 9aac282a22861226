// Gives three owners the same set of objects on m2: the deployer, another stack, and an admin whose objects have the
// deployer's prefix but no stack.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { FileKind } from "../../../../proto/gen/files.ts";
import { FileSpec, Mount_Type, NetworkSpec, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { parseRoute } from "../../../../proto/model/routes/text.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import type { TestLab } from "../test-lab.ts";
import { bound } from "../timeouts.ts";

export const IMAGE = "tsswarm/demo:1";
export const DESTINATION = "disk";
export const STOPPED: object = { mode: { $case: "replicated", value: { replicas: 0 } } };

export interface Owner {
  /** The prefix of its objects' names. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly host: string;
  readonly tag: string;
}

export const OWN: Owner = { name: "shop", labels: { [STACK_LABEL]: "shop" }, host: "shop.a.test", tag: "shop-app" };
export const BANK: Owner = { name: "bank", labels: { [STACK_LABEL]: "bank" }, host: "bank.a.test", tag: "bank-app" };
export const ADMIN: Owner = { name: "shop_admin", labels: {}, host: "admin.a.test", tag: "shop-admin" };

export function isOwnName(name: string): boolean {
  return /(^|\/)shop(?![_-]admin)/.test(name);
}

export function specOf(owner: Owner, key: string, container: object = {}, more: object = {}): ServiceSpec {
  return ServiceSpec.fromPartial({
    name: `${owner.name}_${key}`,
    labels: owner.labels,
    task: {
      container: { image: IMAGE, command: ["sleep", "1d"], init: true, ...container },
      placement: { constraints: ["node.hostname==m2"] },
    },
    ...more,
  });
}

export function mounting({ labels, name }: Owner, volumeOptions: object = {}): object {
  const mount = { type: Mount_Type.VOLUME, source: `${name}_data`, target: "/data" };
  return { mounts: [{ ...mount, volumeLabels: labels, volumeOptions }] };
}

export function redirecting(site: string): object {
  return { routes: { routes: [parseRoute(`${site},redirect=http://b.test`)] } };
}

/** Objects named "rpc" and "http" are unused, so that only a permission keeps that API from removing them. */
async function createObjects(lab: TestLab, owner: Owner): Promise<void> {
  const [{ labels }, { control }, local, options] = [owner, lab, lab.local("m2"), { signal: bound() }];
  for (const key of ["rpc", "http"]) {
    const name = `${owner.name}_${key}`;
    await control.createNetwork({ spec: NetworkSpec.fromPartial({ name, labels, driver: "overlay" }) }, options);
    for (const kind of [FileKind.SECRET, FileKind.CONFIG])
      await control.createFile({ kind, spec: FileSpec.fromPartial({ name, labels }), data: Buffer.from("1") }, options);
    await control.createService({ spec: specOf(owner, key, {}, STOPPED) }, options);
    if (owner !== OWN) await local.tagImage({ ref: IMAGE, target: `${owner.tag}:${key}` }, options);
  }
  for (const key of ["rpc", "http", "spare"])
    await local.createVolume({ name: `${owner.name}_${key}`, labels, driver: "local", options: {} }, options);
  await control.createService({ spec: specOf(owner, "web", mounting(owner), redirecting(owner.host)) }, options);
  await lab.untilRunning(`${owner.name}_web`, 1);
  await lab.run("volume", "backup", `${owner.name}_data`);
  // A restore would remove this file.
  await lab.run("exec", `${owner.name}_web.1`, "touch", "/data/newer");
}

export async function createOwners(lab: TestLab): Promise<void> {
  const passphrase = `${lab.scratch}/passphrase`;
  writeFileSync(passphrase, "a passphrase for the test");
  mkdirSync(`${lab.scratch}/backups`);
  await lab.run("volume", "destination", "add", "--passphrase-file", passphrase, DESTINATION, `${lab.scratch}/backups`);
  await Promise.all([OWN, BANK, ADMIN].map((owner) => createObjects(lab, owner)));
  const { code, stderr } = await lab.tsswarm("m2", [
    "run",
    "-d",
    "--init",
    "--name",
    "bank_http",
    IMAGE,
    "sleep",
    "1d",
  ]);
  assert.equal(code, 0, stderr);
}
