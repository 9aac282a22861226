// Docker's CLI shows and rotates the root CA, and follows the rotation to its end.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { dockerHost } from "../cluster/support/python-sdk.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";

const lab = await openTestLab({ name: "dca", workers: 1 });
const { stateDir } = labNodePaths(lab.lab.name, "m1");

async function docker(...words: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.on("m1", [DOCKER_CLI, "-H", dockerHost(lab, "m1"), ...words]);
  assert.equal(code, 0, stderr);
  return stdout;
}

test("docker rotates to a new root each time, and a plain update does not", async () => {
  const roots = [await docker("swarm", "ca")];
  assert.equal(roots[0], await lab.run("swarm", "ca"));
  for (const count of [1, 2]) {
    const output = await docker("swarm", "ca", "--rotate");
    const root = readFileSync(`${stateDir}/node/ca.pem`, "utf8").trim();
    assert.match(output, /rotated TLS certificates.*rotated CA certificates.*desired root digest: sha256:/s);
    assert.ok(output.trim().endsWith(root), output);
    roots.push(`${root}\n`);
    await docker("swarm", "update", "--task-history-limit", "3");
    const format = "{{.Swarm.Cluster.RootRotationInProgress}} {{.Swarm.Cluster.Spec.CAConfig.ForceRotate}}";
    assert.equal(await docker("info", "--format", format), `false ${count}\n`);
    assert.equal(await docker("swarm", "ca"), roots.at(-1));
  }
  assert.equal(new Set(roots).size, 3);
});

test("docker rotates to a supplied root, and doing so again changes nothing", async () => {
  const [cert, key] = [`${lab.scratch}/ca.pem`, `${lab.scratch}/key.pem`];
  await lab.on("m1", ["openssl", "ecparam", "-genkey", "-name", "secp384r1", "-out", key]);
  await lab.on("m1", ["openssl", "req", "-x509", "-key", key, "-days", "400", "-subj", "/CN=swarm-ca", "-out", cert]);
  await docker("swarm", "ca", "--rotate", "--ca-cert", cert, "--ca-key", key);
  assert.equal(await docker("swarm", "ca"), readFileSync(cert, "utf8"));
  const token = await docker("swarm", "join-token", "-q", "worker");
  await docker("swarm", "ca", "--rotate", "--ca-cert", cert, "--ca-key", key);
  assert.equal(await docker("swarm", "join-token", "-q", "worker"), token);
});

test("both CLIs show that nodes need rotation while an offline node holds it up", async () => {
  const words = ["node", "ls", "--format", "{{.Hostname}} {{.TLSStatus}}"];
  const expectStatus = async (status: string): Promise<void> => {
    assert.equal(await docker(...words), `m1 ${status}\nw1 ${status}\n`);
    assert.equal(await lab.run(...words), `m1 ${status}\nw1 ${status}\n`);
  };
  await expectStatus("Ready");
  await lab.kill("w1");
  await lab.run("swarm", "ca", "--rotate", "--detach");
  await expectStatus("Needs Rotation");
  await lab.start("w1");
  await lab.run("swarm", "ca", "--rotate");
  await expectStatus("Ready");
});
