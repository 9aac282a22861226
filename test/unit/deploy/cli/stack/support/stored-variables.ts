// Commands and observations for the tests of a stack's stored variables.

import assert from "node:assert/strict";
import { StoredSource } from "../../../../../../proto/gen/stack-versions.ts";
import { versionId } from "../../../../../../proto/model/secrets/files.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import type { BoundProject } from "./bound-project.ts";

/** Runs a command on the stack "shop", and returns all of its output. */
export async function succeeds(project: BoundProject, ...words: readonly string[]): Promise<string> {
  const { code, err, out } = await project.run([...words, "-p", "shop"]);
  assert.equal(code, 0, err);
  return out + err;
}

export async function fails(project: BoundProject, ...words: readonly string[]): Promise<string> {
  const { code, err, out } = await project.run([...words, "-p", "shop"]);
  assert.equal(code, 1, out + err);
  return err;
}

export async function stored({ cluster }: BoundProject, stack = "shop"): Promise<object | undefined> {
  return (await cluster.control.getStackVariables({ stack, from: "" }, LOCAL)).variables?.values;
}

export function envOf({ cluster }: BoundProject, service = "shop_web"): readonly string[] {
  return cluster.service(service).spec.task.container.env;
}

export function imageOf({ cluster }: BoundProject): string {
  return cluster.service("shop_web").spec.task.container.image;
}

export function secretOf({ cluster: { fake } }: BoundProject, name: string): string {
  const [{ current, id } = assert.fail(`no secret ${name}`)] = fake.view.secrets.byName(name);
  return Buffer.from(fake.view.fileVersions.get(versionId({ id, version: current }))?.data ?? []).toString();
}

/** Removes from every release what 0.4.0 did not record. */
export function forgetRenderings({ cluster: { fake } }: BoundProject): void {
  fake.commit((tx) => {
    for (const release of tx.stackVersions.all()) {
      const source = StoredSource.encode({ ...StoredSource.decode(release.source), rendering: undefined }).finish();
      tx.stackVersions.update({ ...release, source });
    }
  });
}
