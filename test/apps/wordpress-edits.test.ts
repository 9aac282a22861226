// A Git repository that holds all of WordPress and is bound as the document root, with MariaDB's directory inside it.
// Edits are deployed from a laptop and from a fresh clone, while WordPress and MariaDB write to the same binds.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "../compose/support/project.ts";
import { importImages } from "./support/site.ts";
import { PORT, wordpressClient } from "./support/wordpress-client.ts";
import { apacheImage, copyWordpress, mariadbImage } from "./support/wordpress-images.ts";

const COMPOSE = `
services:
  db:
    image: tsswarm/mariadb:1
    command: start
    volumes: ["./data/db:/data"]
    healthcheck: { test: test -S /tmp/db.sock, interval: 1s, start_period: 2m }
  web:
    image: tsswarm/apache:1
    command: start
    depends_on: { db: { condition: service_healthy } }
    ports: ["${PORT}:80"]
    volumes: [".:/var/www/html"]
    healthcheck: { test: "wget -qO /dev/null http://web/wp-includes/version.php", interval: 1s }
`;
const THEME = "wp-content/themes/twentytwentythree";
const FOOTER = `${THEME}/parts/footer.html`;
const STYLE = `${THEME}/styles/aubergine.json`;
const POSTS = "/?rest_route=/wp/v2/posts";
/** The first deploy sends about 3,000 files, and waits for MariaDB to initialize. */
const UP_TIMEOUT_MS = 300_000;

const lab = await openTestLab({ name: "wpedit", workers: 1 });
await importImages(lab, { "tsswarm/mariadb:1": mariadbImage(), "tsswarm/apache:1": apacheImage() });
const laptop = new Project(lab, "blog", { "compose.yaml": COMPOSE, ".gitignore": "/data/\n/wp-content/uploads/\n" });
copyWordpress(laptop.dir);
laptop.write({ "wp-content/uploads/logo.txt": "from the laptop" });
git(laptop, "init");
git(laptop, "remote", "add", "origin", "git@git.example:ann/blog.git");
commit(laptop);
await laptop.useDeployer(`port=${PORT}`);
const clone = new Project(lab, "blog", { "./": {} }, "ci/blog");

const { asAdmin, install, library, request, upload } = wordpressClient(lab);
const uploaded = randomBytes(2 ** 20).toString("hex");

function git({ dir }: Project, ...args: readonly string[]): void {
  execFileSync("git", ["-C", dir, "-c", "user.name=Ann", "-c", "user.email=ann@example.com", ...args], {
    stdio: "pipe",
  });
}

function commit(project: Project): void {
  git(project, "add", "--all");
  git(project, "commit", "--message", "Update the site");
}

/** Runs `up`, reports its duration, and returns the services whose tasks it replaced. */
async function up(t: TestContext, project: Project): Promise<readonly string[]> {
  const before = await project.taskIds("db", "web");
  const startMs = performance.now();
  const { code, stderr, stdout } = await project.tsswarm(["up"], { timeoutMs: UP_TIMEOUT_MS });
  assert.equal(code, 0, stdout + stderr);
  t.diagnostic(`up took ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  const after = await project.taskIds("db", "web");
  assert.equal(after.length, 2);
  return ["db", "web"].filter((_, index) => after[index] !== before[index]);
}

/** Checks the post, the upload and the file that only the laptop has. */
async function assertContentIsKept(): Promise<void> {
  assert.match(await request("/"), /Written in the cluster/);
  assert.deepEqual(await library(), [uploaded]);
  assert.equal(await request("/wp-content/uploads/logo.txt"), "from the laptop");
}

async function assertThemeIsEdited(): Promise<void> {
  const page = await request("/");
  assert.match(page, /Edited on the laptop/);
  assert.match(page, /Added by functions\.php/);
  await assert.rejects(request(`/${STYLE}`), /404/);
}

test("WordPress is installed from the project directory, and stores a post and an upload", async (t) => {
  await up(t, laptop);
  await install();
  await request(POSTS, [...(await asAdmin()), "-d", "status=publish&title=Written in the cluster"]);
  await upload(uploaded);
  await assertContentIsKept();
  assert.match(await request("/"), /Proudly powered by/);
  assert.match(await request(`/${STYLE}`), /Aubergine/);
});

test("changed, added and deleted theme files are deployed, and only the web server restarts", async (t) => {
  laptop.write({
    [FOOTER]: "<p>Edited on the laptop</p>",
    [`${THEME}/functions.php`]: "<?php add_action('wp_footer', fn() => print('Added by functions.php'));",
  });
  rmSync(`${laptop.dir}/${STYLE}`);
  commit(laptop);
  assert.deepEqual(await up(t, laptop), ["web"]);
  await assertThemeIsEdited();
  await assertContentIsKept();
});

test("an up without edits restarts nothing", async (t) => {
  assert.deepEqual(await up(t, laptop), []);
});

test("a fresh clone, which lacks the uploads and the database, deletes neither", async (t) => {
  git(clone, "clone", "--no-local", laptop.dir, ".");
  git(clone, "remote", "set-url", "origin", "https://git.example/ann/blog.git");
  for (const path of ["data", "wp-content/uploads"]) assert.equal(existsSync(`${clone.dir}/${path}`), false);
  assert.equal((await up(t, clone)).includes("db"), false);
  await assertThemeIsEdited();
  await assertContentIsKept();
});
