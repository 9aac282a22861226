// WordPress and MariaDB from a Compose file for one host, through their life on three nodes. A remote deployer runs `up`.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { writeFiles } from "../compose/support/files.ts";
import { Project } from "../compose/support/project.ts";
import { importImages } from "./support/site.ts";
import { MEDIA, type Media, PORT, wordpressClient } from "./support/wordpress-client.ts";
import { mariadbImage, wordpressImage } from "./support/wordpress-images.ts";

const COMPOSE = `
services:
  db:
    image: tsswarm/mariadb:1
    command: start
    container_name: blog-mariadb
    restart: unless-stopped
    volumes: ["./data/db:/data"]
    networks: [blog]
    healthcheck: { test: test -S /tmp/db.sock, interval: 1s, start_period: 2m }
  web:
    image: tsswarm/wordpress:1
    command: start
    restart: unless-stopped
    depends_on: { db: { condition: service_healthy } }
    environment: { WORDPRESS_DB_HOST: blog-mariadb }
    ports: ["\${PORT}:80"]
    volumes: ["./data/uploads:/var/lib/wordpress/wp-content/uploads", "./config:/etc/wordpress:ro"]
    networks: [blog]
    healthcheck: { test: "wget -qO /dev/null http://web/wp-includes/version.php", interval: 1s }
networks:
  blog: { driver: bridge }
`;
const CONFIG = `<?php
define('DB_HOST', getenv('WORDPRESS_DB_HOST'));
define('DB_PASSWORD', '');
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
`;

const lab = await openTestLab({ name: "wpup", workers: 2 });
await importImages(lab, { "tsswarm/mariadb:1": mariadbImage(), "tsswarm/wordpress:1": wordpressImage() });
const blog = new Project(lab, "blog", {
  "docker-compose.yml": COMPOSE,
  ".env": `PORT=${PORT}\n`,
  "config/config-default.php": CONFIG,
  "data/uploads/logo.txt": "from the laptop",
});
await blog.useDeployer(`port=${PORT}`);

const { asAdmin, install, library, origin, request, upload } = wordpressClient(lab);
const [first, second] = [randomBytes(2 ** 20).toString("hex"), "second"];

test("WordPress is installed, and stores an upload beside the files that the project came with", async () => {
  await blog.run("up");
  await install();
  await upload(first);
  assert.deepEqual(await library(), [first]);
  assert.equal(await request("/wp-content/uploads/logo.txt"), "from the laptop");
  assert.equal(existsSync(blog.clientDir), false);
});

test("an edit of the configuration updates only WordPress, and a rollback undoes it", async () => {
  const home = async () => (JSON.parse(await request("/?rest_route=/")) as { home: string }).home;
  const db = await blog.taskIds("db");
  blog.write({ "config/config-default.php": `${CONFIG}define('WP_HOME', '${origin}/news');\n` });
  await blog.run("up");
  assert.equal(await home(), `${origin}/news`);
  await blog.run("service", "rollback", "blog_web");
  assert.equal(await home(), origin);
  blog.write({ "config/config-default.php": CONFIG });
  assert.deepEqual(await blog.taskIds("db"), db);
  assert.deepEqual(await library(), [first]);
});

test("the database and the uploads leave a drained node with their services", async () => {
  await upload(second);
  for (const service of ["db", "web"]) {
    const node = await blog.nodeOf(service);
    await lab.run("node", "drain", "--move-volumes", "--wait", node);
    assert.notEqual(await blog.nodeOf(service), node);
    assert.deepEqual(await library(), [first, second]);
    await lab.run("node", "update", "--availability", "active", node);
  }
});

test("a restore brings back a deleted upload, and removes a later one", async () => {
  const { scratch } = lab;
  writeFiles(scratch, { "disk/": {}, passphrase: "correct horse\n" });
  await lab.run("volume", "destination", "add", "disk", `${scratch}/disk`, `--passphrase-file=${scratch}/passphrase`);
  for (const volume of ["blog_dir.data.db", "blog_dir.data.uploads"]) await lab.run("volume", "backup", volume);
  const [{ id }] = JSON.parse(await request(`${MEDIA}&orderby=id&order=asc`)) as [Media];
  const later = await upload("later");
  await request(`${MEDIA}/${id}&force=true`, [...(await asAdmin()), "-X", "DELETE"]);
  assert.deepEqual(await library(), [second, "later"]);
  await lab.run("volume", "restore", "--stack", "blog", "--overwrite", "--stop");
  for (const service of ["blog_db", "blog_web"]) await lab.untilRunning(service, 1);
  assert.deepEqual(await library(), [first, second]);
  await assert.rejects(request(later), /404/);
});

test("another up changes nothing, and the site returns after down", async () => {
  const tasks = await blog.taskIds("db", "web");
  await blog.run("up");
  assert.deepEqual(await blog.taskIds("db", "web"), tasks);
  await blog.run("down");
  assert.deepEqual(await blog.taskIds("db", "web"), []);
  await blog.run("up");
  assert.deepEqual(await library(), [first, second]);
});
