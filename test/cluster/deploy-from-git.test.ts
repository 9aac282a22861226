// Runs the commands of the CI workflows and the polling job in docs/examples, with the client package, the documented
// users and a Git server.

import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { after, test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { isTerminal } from "../../proto/model/task/state.ts";
import { ROOT } from "../support/source-tree.ts";
import { type CiEvent, githubCommands, gitlabCommands } from "./support/ci-jobs.ts";
import { nodeStandIn } from "./support/example-images.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "git", workers: 0 });
const { scratch } = lab;
const REPOSITORY = `git://${lab.address("m1")}/shop`;
const PATH = `${dirname(process.execPath)}:/usr/bin:/bin`;

async function shell(script: string, env: Readonly<Record<string, string>> = {}): Promise<string> {
  const options = { env: { HOME: scratch, PATH: `${BIN_DIR}:${PATH}`, ...env } };
  const { code, stderr, stdout } = await lab.on("m1", ["bash", "-ec", `cd ${scratch}\n${script}`], options);
  assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
  return stdout.trim();
}

/** The first block of commands after the heading. */
function documented(page: string, heading: string): string {
  const section = readFileSync(`${ROOT}/docs/${page}`, "utf8").split(`# ${heading}\n`)[1] ?? "";
  return /(^ {4}.*\n)+/m.exec(section)?.[0] ?? assert.fail(`${page} has no commands under ${heading}`);
}

async function commit(release: string, step = "RUN"): Promise<void> {
  writeFileSync(`${scratch}/shop/Dockerfile`, `FROM tsswarm/demo:1\n${step} echo ${release} >/release\n`);
  await shell("cd shop; git add .; git -c user.name=ann -c user.email=ann@example.com commit -qm change");
}

const releaseOf = (stack: string): Promise<string> => shell(`tsswarm exec ${stack}_web.1 cat /release`);

cpSync(`${ROOT}/docs/examples/git-poll`, `${scratch}/git-poll`, { recursive: true });
mkdirSync(`${scratch}/shop`);
const deploy = { update_config: { monitor: "100ms" } };
const web = { build: ".", volumes: ["data:/data"], restart: "always", stop_grace_period: "0s", deploy };
writeFileSync(`${scratch}/shop/compose.yml`, JSON.stringify({ services: { web }, volumes: { data: {} } }));
await shell(`git init -qb main shop\n${documented("guide/ci.md", "Use GitHub or GitLab")}`);
const stop = new AbortController();
const serve = ["git", "daemon", "--export-all", `--listen=${lab.address("m1")}`, `--base-path=${scratch}`];
const server = lab.on("m1", serve, { signal: stop.signal, timeoutMs: 900_000 });
after(() => {
  stop.abort();
  return server;
});
const settings = {
  TSSWARM_CLIENT_URL: await shell(`node ${ROOT}/deploy/packaging/client/main.ts --out git-poll`, {
    PATH: process.env["PATH"] ?? "",
  }),
  PRODUCTION_CONTEXT: await shell("cat production.context"),
  PREVIEW_CONTEXT: await shell("cat preview.context"),
};

for (const [name, number, commandsOf] of [
  ["GitHub", 1, githubCommands],
  ["GitLab", 2, gitlabCommands],
] as const)
  test(`${name} deploys a push, and previews a request until it is closed`, async () => {
    const trigger = async (action: CiEvent["action"]): Promise<void> => {
      const dir = mkdtempSync(`${scratch}/runner-`);
      const runner = { PATH: `${dir}/bin:${PATH}`, npm_config_prefix: dir, npm_config_offline: "true" };
      await shell(`git clone -q ${REPOSITORY} ${dir}/work`);
      for (const { env, hasCheckout, script } of commandsOf({ action, number, settings, isFork: false }))
        await shell(`unset TSSWARM_HOST TSSWARM_CONTEXT; cd ${dir}/${hasCheckout ? "work" : ""}\n${script}`, {
          ...runner,
          ...env,
        });
    };
    await commit(name);
    await trigger("push");
    await commit("proposed");
    const opened = { action: "opened", number, settings, isFork: false } as const;
    assert.deepEqual(commandsOf({ ...opened, isFork: true }), []);
    assert.deepEqual(commandsOf({ ...opened, action: "synchronize" }), commandsOf(opened));
    await trigger("opened");
    assert.equal(await releaseOf(`pr-${number}`), "proposed");
    await trigger("closed");
    assert.doesNotMatch(await shell("tsswarm stack ls; tsswarm volume ls; tsswarm image ls"), /pr-\d/);
    assert.equal(await releaseOf("shop"), name);
  });

test("the polling job deploys a commit once, gives up on a bad one, and continues with the next", async () => {
  writeFileSync(`${scratch}/node.tar`, nodeStandIn().archive);
  await lab.run("import", `${scratch}/node.tar`, "node:stand-in");
  writeFileSync(`${scratch}/url.txt`, `${REPOSITORY}\n`);
  await commit("broken", "RUN false &&");
  // The test starts each run itself.
  const env = { NODE_IMAGE: "node:stand-in", SCHEDULE: "@yearly" };
  await shell(documented("examples/README.md", "Deploy from Git without CI"), env);
  const poll = async (): Promise<string> => {
    const before = await lab.until((view) => view.tasks("git_poll").map(({ id }) => id));
    await lab.run("service", "update", "-d", "--schedule=", "--force", "git_poll");
    const task = await lab.until((view) =>
      view.tasks("git_poll").find(({ id, status }) => !before.includes(id) && isTerminal(status.state)),
    );
    return `${await shell(`tsswarm service logs --raw ${task.id} 2>&1`)}\nexit ${task.status.container?.exitCode}`;
  };
  for (let attempt = 0; attempt < 3; attempt++) assert.match(await poll(), /RUN false.*exit 1$/s);
  assert.match(await poll(), /^\w+ failed three times.*\nexit 1$/);
  await commit("fixed");
  assert.match(await poll(), /deployed \w+.*\nexit 0$/s);
  assert.equal(await releaseOf("shop"), "fixed");
  assert.match(await lab.run("service", "history", "shop_web"), /poller/);
  assert.match(await poll(), /^\w+ is already deployed\nexit 0$/);
});
