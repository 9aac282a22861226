// Follows docs/guide/week.md as a deployer with two laptops, while clients request production without a pause.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { splitCode } from "../support/docs/documents.ts";
import { ROOT } from "../support/source-tree.ts";
import { openLaptop } from "./support/laptop.ts";
import { openTestLab } from "./support/test-lab.ts";
import { Traffic } from "./support/traffic.ts";

const PAGE = readFileSync(`${ROOT}docs/guide/week.md`, "utf8");
const GRANTS = ["host=*.example.com", "image=tsswarm/demo*"].flatMap((grant) => ["--allow", grant]);
const STACKS = ["staging", "production", "pr-*"].flatMap((stack) => ["--stack", stack]);

const lab = await openTestLab({ name: "week", workers: 1 });
const repository = `${lab.scratch}/shop`;
const [first, second] = [
  await openLaptop(lab, "w1", "ann", "--role", "deployer", ...STACKS, ...GRANTS),
  await openLaptop(lab, "m1", "bob", "--role", "deployer", ...STACKS, ...GRANTS),
];
// The monitoring period would take most of the test's time.
const [intro = "", ...unread] = PAGE.replace("order: start-first", "$&, monitor: 1s").split(/^## /m);
let traffic: Traffic | undefined;
after(() => traffic?.stop());

/** The application answers with this version. Returns the commit. */
async function commit(version: string): Promise<string> {
  writeFileSync(`${repository}/Dockerfile`, `FROM tsswarm/demo:1\nENV VERSION=${version}\n`);
  const git = "git -C shop -c user.name=Test -c user.email=test@example.test";
  return (
    await first.ok(`${git} init -q; ${git} add .; ${git} commit -qm ${version}; ${git} rev-parse --short=7 HEAD`)
  ).trim();
}

/** Runs the next section's commands, and returns their output. */
function follow(day: string): Promise<string> {
  const section = unread.shift() ?? "";
  assert.ok(section.startsWith(day), section);
  const [block = ""] = splitCode(section).blocks;
  return block.startsWith("# Without a checkout") ? second.ok(block) : first.ok(`cd shop\n${block}`, 120_000);
}

const smtpHostOf = async (stack: string): Promise<string> =>
  (await lab.run("exec", `${stack}_web`, "sh", "-c", "echo $SMTP_HOST")).trim();
const served = async (): Promise<string> => (await (traffic ?? assert.fail("no traffic")).check()).join();
const digestOf = (stack: string): Promise<string> =>
  lab.until((view) => view.service(`${stack}_web`)?.spec.task.container.imageDigest);
const commits: string[] = [];

test("staging and production run one image with their own variables, and not the laptop's", async () => {
  const [base = "", production = ""] = splitCode(intro).blocks;
  mkdirSync(repository);
  const files = {
    "compose.yml": base,
    "compose.prod.yml": production,
    ".gitignore": ".env\n",
    ".env": "SMTP_HOST=localhost\n",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(`${repository}/${name}`, text);
  commits.push(await commit("monday"));
  await follow("Monday");
  traffic = Traffic.toRoute(lab, { node: "w1", host: "shop.example.com" });
  assert.equal(await served(), "monday");
  assert.deepEqual(
    [await smtpHostOf("staging"), await smtpHostOf("production")],
    ["sandbox.example.com", "mail.example.com"],
  );
  assert.equal(await digestOf("production"), await digestOf("staging"));
});

test("a promotion keeps production's files", async () => {
  commits.push(await commit("tuesday"));
  assert.match(await follow("Tuesday"), /production .*2\/2 .*shop\.example\.com/);
  assert.equal(await served(), "tuesday");
  await lab.untilRunning("production_web", 2);
});

test("one command undoes a bad release", async () => {
  await commit("wednesday");
  assert.match(await follow("Wednesday"), /\n3 +running .* new prices/);
  assert.equal(await served(), "tuesday");
  assert.equal(
    await second.ok("tsswarm releases production --format '{{.Release}} {{.Status}} {{.Commit}}' | sed -n '1p;3,4p'"),
    `4 running ${commits[1]}\n2 complete ${commits[1]}\n1 complete ${commits[0]}\n`,
  );
});

test("another host changes a variable without a checkout, and the bad release does not return", async () => {
  const output = await follow("Thursday");
  assert.match(output, /SMTP_HOST/);
  assert.doesNotMatch(output, /smtp\.example\.net/);
  assert.deepEqual([await served(), await smtpHostOf("production")], ["tuesday", "smtp.example.net"]);
});

test("a preview starts from staging's variables, and leaves production alone", async () => {
  await commit("friday");
  assert.match(await follow("Friday"), /pr-7\.example\.com/);
  assert.deepEqual([await smtpHostOf("pr-7"), await served()], ["sandbox.example.com", "tuesday"]);
});

test("the whole page has run, and has fewer than 800 words", () => {
  assert.deepEqual(unread, []);
  const words = PAGE.trim().split(/\s+/).length;
  assert.ok(words < 800, `${words} words`);
});
