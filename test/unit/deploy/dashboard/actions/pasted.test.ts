// An action gets nothing from this host: no files, variables or credentials.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { RecordingDaemon } from "./recording-daemon.ts";
import type { Action } from "../../../../../deploy/dashboard/api/actions.ts";
import type { DeployStackRequest, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { loadStack } from "../../../../../deploy/client/operations/stack/load.ts";
import { receiveStack } from "../../../../../proto/rpc/stack-messages.ts";
import type { ResolveImageRequest } from "../../../../../proto/gen/local.ts";

const WEB = "services:\n  web:\n    image: web\n";

const DEPLOY = { kind: "deploy", stack: "shop", variables: "", prune: false } as const;

/** Plans a deploy, and returns the stack that reaches the daemon. */
async function read(file: string, variables = ""): Promise<StackSpec> {
  const daemon = new RecordingDaemon();
  const env = { OWN: "1", DOCKER_CONFIG: `${import.meta.dirname}/none` };
  const last = (await daemon.serve({ ...DEPLOY, files: [{ name: "stdin", text: file }], variables }, { env })).at(-1);
  if (last?.type === "result" && "error" in last.result) throw Object.assign(new Error(), last.result.error);
  const requests = daemon.requestsOf("deployStack") as DeployStackRequest[];
  return (await receiveStack(ReadableStream.from(requests))).stack;
}

function directoryWith(t: TestContext, files: Readonly<Record<string, string>>): string {
  const dir = mkdtempSync(`${tmpdir()}/pasted-`);
  t.after(() => rmSync(dir, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(`${dir}/${name}`, text);
  return dir;
}

test("a pasted stack cannot read files that exist", async (t) => {
  const dir = directoryWith(t, { vars: "A=1\n", "base.yml": WEB, "profile.json": "{}" });
  const cases = [
    [`${WEB}    env_file: ${dir}/vars`, "stdin:4: env file"],
    [`${WEB}    env_file: [{ path: ${dir}/vars, required: false }]`, "stdin:4: env file"],
    [`${WEB}    secrets: [key]\nsecrets:\n  key:\n    file: ${dir}/vars`, "stdin:7: secret key"],
    [`${WEB}    configs: [conf]\nconfigs:\n  conf:\n    file: ${dir}/vars`, "stdin:7: config conf"],
  ] as const;
  for (const [file, start] of cases)
    await assert.rejects(read(file), { message: new RegExp(`^${start}.*cannot read the local file .*with the CLI`) });
  // The stored version of a project is edited under the rules of `up`.
  for (const key of [`label_file: ${dir}/vars`, `extends: { file: ${dir}/base.yml, service: web }`]) {
    await assert.rejects(read(`${WEB}    ${key}`), { message: /^stdin:4: .*deploy with "tsswarm up"/ });
    assert.throws(() => loadStack({ name: "shop", text: `${WEB}    ${key}`, up: true }, () => undefined), {
      message: /^stdin:4: .*cannot read the local file .*with the CLI/,
    });
  }
  // A page cannot allow a seccomp profile, and could not read one if it did.
  const text = `${WEB}    security_opt: ["seccomp=${dir}/profile.json"]`;
  await assert.rejects(read(text), /add --ignore seccomp$/);
  assert.throws(() => loadStack({ name: "shop", text, allow: ["seccomp"] }, () => undefined), {
    message: /^stdin:4: seccomp.*cannot read the local file .*with the CLI/,
  });
});

test("a pasted stack has no directory and no shell", async () => {
  const cases = [
    ["include: [base.yml]", /stdin:1: include is not part of .*"tsswarm up"/],
    [`${WEB}    build: .`, /stdin:4: build needs local files/],
    [`${WEB}    volumes: ["./data:/data"]`, /no directory for "\.\/data"/],
    [`${WEB}    volumes: ["~/data:/data"]`, /no directory for "~\/data"/],
    [`${WEB}    hostname: \${PATH}`, /variable PATH is not set: add it/],
    [`${WEB}    hostname: $OWN`, /variable OWN is not set: add it/],
    [`${WEB}    environment: [PATH]`, /environment: variable PATH is not set/],
    [`${WEB}    secrets: [key]\nsecrets:\n  key:\n    environment: PATH`, /variable PATH is not set/],
  ] as const;
  for (const [file, message] of cases) await assert.rejects(read(file), { message });
});

test("a pasted stack gets its own variables, inline content and absolute mounts", async () => {
  const service = `${WEB}    environment: [A, "B=\${PATH:-none}"]\n    volumes: ["/srv:/srv"]\n    configs: [conf]\n`;
  const spec = await read(`${service}configs:\n  conf:\n    content: $A`, "A=x y");
  const container = spec.services[0]?.spec?.task?.container;
  assert.deepEqual(container?.env, ["A=x y", "B=none"]);
  assert.equal(container.mounts[0]?.source, "/srv");
  assert.equal(Buffer.from(spec.configs[0]?.data ?? []).toString(), "x y");
});

test("aliases expand to fewer values than in the CLI", async () => {
  const names = Array.from({ length: 1_000 }, (_, index) => `V${index}=1`).join(",");
  const services = Array.from({ length: 60 }, (_, index) => `  s${index}: { image: web, environment: *all }\n`);
  await assert.rejects(read(`x-all: &all [${names}]\nservices:\n${services.join("")}`), {
    code: "ResourceExhausted",
    message: /more than 50000 values/,
  });
});

test("registry credentials come only from the user's own environment, and never from pasted variables", async (t) => {
  const config = JSON.stringify({ auths: { "registry.test": { auth: btoa("me:password") } } });
  const dir = directoryWith(t, { "config.json": config });
  const userOf = async (action: Action, env?: Record<string, string>): Promise<string | undefined> => {
    const daemon = new RecordingDaemon();
    await daemon.serve(action, { env });
    const [lookup = assert.fail("no lookup")] = daemon.requestsOf("resolveImage") as ResolveImageRequest[];
    return lookup.login?.username;
  };
  t.mock.property(process, "env", { ...process.env, DOCKER_CONFIG: dir });
  const image = "registry.test/web";
  for (const action of [
    {
      ...DEPLOY,
      files: [{ name: "stdin", text: `services: { web: { image: ${image} } }` }],
      variables: `DOCKER_CONFIG=${dir}`,
    },
    { kind: "image", service: "web", image, canary: "" },
  ] as const) {
    assert.equal(await userOf(action, { DOCKER_CONFIG: dir }), "me");
    assert.equal(await userOf(action), undefined);
    assert.equal(await userOf(action, { DOCKER_CONFIG: `${dir}/none` }), undefined);
  }
});
