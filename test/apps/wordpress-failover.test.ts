// WordPress with MariaDB and shared uploads is protected by one setting, and loses each node in turn while it publishes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Project } from "../compose/support/project.ts";
import { Machines } from "../stateful/support/machines.ts";
import { untilProtected } from "../volumes/support/protection.ts";
import { importImages } from "./support/site.ts";
import { MEDIA, type Media, PORT, wordpressClient } from "./support/wordpress-client.ts";
import { mariadbImage, wordpressImage } from "./support/wordpress-images.ts";

const MAX_LOSS_MS = 30_000;
const POSTS = "/?rest_route=/wp/v2/posts";
const BRIEFLY = ["--max-time", "5"];
const COMPOSE = `
x-tsswarm:
  failover: {max-loss: 30s}
services:
  db:
    image: tsswarm/mariadb:1
    command: start
    volumes: ["db:/data"]
    healthcheck: { test: test -S /tmp/db.sock, interval: 1s, start_period: 2m }
  web:
    image: tsswarm/wordpress:1
    command: start
    depends_on: { db: { condition: service_healthy } }
    ports: ["${PORT}:80"]
    volumes: ["./data/uploads:/var/lib/wordpress/wp-content/uploads"]
    deploy: { replicas: 2 }
volumes:
  db:
`;

const lab = await openTestLab({ name: "wpfail", managers: 3, workers: 0 });
const machines = new Machines(lab);
await importImages(lab, { "tsswarm/mariadb:1": mariadbImage(), "tsswarm/wordpress:1": wordpressImage() });
const blog = new Project(lab, "blog", { "compose.yml": COMPOSE, "data/uploads/logo.txt": "logo" });
const { asAdmin, install, request } = wordpressClient(lab);
/** When each post that should exist was acknowledged, by its title. */
const published = new Map<string, number>();
let count = 0;

/** Uploads an image with the post's title in it, and then publishes the post. */
async function publish(admin: readonly string[]): Promise<void> {
  const title = `post${(count += 1)}`;
  const flags = [...admin, ...BRIEFLY];
  const media = await request(MEDIA, [...flags, "-F", `file=@-;filename=${title}.txt`], title);
  const { pathname } = new URL((JSON.parse(media) as Media).source_url);
  await request(POSTS, [...flags, "-d", `status=publish&title=${title}&content=${pathname}`]);
  published.set(title, performance.now());
}

/** The path of each post's image, by the post's title. */
async function posts(): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (;;) {
    const page = await request(`${POSTS}&per_page=100&offset=${found.size}&orderby=id&order=asc&exclude=1`, BRIEFLY);
    const listed = JSON.parse(page) as { title: { rendered: string }; content: { rendered: string } }[];
    for (const { content, title } of listed) found.set(title.rendered, content.rendered.replace(/<.*?>|\n/g, ""));
    if (listed.length < 100) return found;
  }
}

async function untilListed(): ReturnType<typeof posts> {
  let error: unknown;
  const attempt = () => posts().catch((cause: unknown) => void (error = cause));
  return eventually(attempt, undefined, { stepMs: 500 }).catch(async () => {
    const commands = ["stack ps --no-trunc blog", "why blog_db", "service logs --tail 20 blog_db"];
    const shown = await Promise.all(commands.map((line) => blog.run(...line.split(" "))));
    throw new Error(`the site is down:\n${shown.join("\n")}`, { cause: error });
  });
}

test("up protects the database and the uploads on one node", async () => {
  assert.match(await blog.run("up"), /blog_db, blog_web .* share one node/);
  await install();
  const installedMs = Date.now();
  const pair = await untilProtected(lab, "blog_db");
  assert.deepEqual(await untilProtected(lab, "blog_dir.data.uploads"), pair);
  await lab.until((view) => view.volumes("blog_db").find(({ disk }) => (disk?.replicatedAtMs ?? 0) > installedMs));
});

test("each node is lost in turn, and every post that survives has its image", async (t) => {
  const admin = await asAdmin();
  for (const left = new Set(machines.names); left.size > 0;) {
    const { home } = await untilProtected(lab, "blog_db");
    const [victim = home] = left.has(home) ? [] : left;
    left.delete(victim);
    lab.entryNode = machines.names.find((node) => node !== victim) ?? "";
    let isOff = false;
    const publishing = (async () => {
      while (!isOff) await publish(admin).catch(() => undefined);
    })();
    const before = published.size;
    t.after(() => void (isOff = true));
    await Promise.all([sleep(15_000), eventually(() => published.size > before + 5 || undefined)]);
    const offMs = performance.now();
    await machines.powerOff([victim]);
    isOff = true;
    await publishing;

    const survivors = await untilListed();
    const downMs = performance.now() - offMs;
    await lab.untilRunning("blog_web", 2);
    for (const [title, image] of survivors) assert.equal(await request(image), title);
    const lost = [...published].filter(([title]) => !survivors.has(title));
    assert.ok(lost.every(([, atMs]) => victim === home && offMs - atMs <= MAX_LOSS_MS));
    for (const [title] of lost) published.delete(title);
    t.diagnostic(
      `${victim}, home ${home}: back in ${Math.round(downMs)} ms with ${survivors.size} posts, ${lost.length} lost`,
    );
    await publish(admin);
    await machines.start(victim);
    await machines.untilHealthy();
  }
  assert.equal(await request("/wp-content/uploads/logo.txt"), "logo");
});
