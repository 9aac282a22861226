// Runs the CLI's login, push, rmi, pull, save and load with the real store and client against Debian's docker-registry.
// The image must round-trip unchanged.

import assert from "node:assert/strict";
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { type ImageHandlers, ImageLookup, Transfers, createImageHandlers, withChanges } from "../../agent/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { openStore, scratch, signal } from "../container/support/image-archives.ts";
import { dockerArchive, webOne } from "../container/support/image-recipes.ts";
import { testClient } from "../support/registry/client.ts";
import { type RealRegistry, startRegistry } from "../support/registry/real-registry.ts";
import { type CommandSetup, runCommand } from "../support/cli/run-command.ts";

const registries: RealRegistry[] = [];
after(() => Promise.all(registries.map((registry) => registry.stop())));

/** A user on a fresh node. Running a command returns its output, and throws if it fails. */
async function person(): Promise<{
  readonly type: (line: string, input?: string) => Promise<string>;
  readonly refusal: (line: string) => Promise<string>;
}> {
  const { store } = await openStore();
  const { client } = testClient();
  const transfers = new Transfers({ images: store, registries: client });
  const alone = {
    hostname: "m1",
    findTag: () => Promise.resolve([]),
    pinnedAs: () => [],
    loginsFor: () => Promise.resolve([]),
  };
  const lookup = new ImageLookup({ ...alone, images: store, registries: client, clock: systemClock });
  const handlers: ImageHandlers = createImageHandlers(
    { images: store, lookup, registries: client, transfers },
    withChanges,
  );
  const context = { signal, caller: { kind: "local" } };
  const calls = Object.entries(handlers).map(([name, handler]) => [
    name,
    (request: never) => (handler as (input: never, context: object) => unknown)(request, context),
  ]);
  const local = Object.fromEntries(calls) as NonNullable<CommandSetup["local"]>;
  const home = scratch();
  mkdirSync(home, { recursive: true });
  const run = (line: string, input = ""): ReturnType<typeof runCommand> =>
    runCommand(line.split(" "), { local, input, env: { DOCKER_CONFIG: home } });
  return {
    type: async (line, input) => {
      const { code, err, out } = await run(line, input);
      assert.equal(code, 0, `${line}: ${err}`);
      return out;
    },
    refusal: async (line) => {
      const { code, err } = await run(line);
      assert.equal(code, 1, line);
      return err;
    },
  };
}

for (const auth of ["basic", "token"] as const) {
  test(`an image round-trips through a registry with ${auth} authentication`, async () => {
    const registry = await startRegistry({ auth });
    registries.push(registry);
    const name = `${registry.host}/team/web:1`;
    const { password, username } = registry.login;
    const { refusal, type } = await person();
    const file = join(scratch(), "web.tar");
    writeFileSync(file, dockerArchive([webOne]));
    await type(`load -i ${file}`);
    await type(`tag web:1 ${name}`);
    assert.match(await refusal(`push ${name}`), /may require 'tsswarm login 127\.0\.0\.1:\d+'/);
    assert.match(await refusal(`login -u ${username} -p wrong ${registry.host}`), /login attempt to .* failed/);
    assert.equal(
      await type(`login -u ${username} --password-stdin ${registry.host}`, `${password}\n`),
      "Login Succeeded\n",
    );

    const pushed = await type(`push ${name}`);
    assert.match(pushed, new RegExp(`^The push refers to repository \\[${registry.host}/team/web\\]\n`));
    assert.equal(pushed.match(/: Pushed$/gm)?.length, 2);
    const [, digest = ""] = /^1: digest: (sha256:\w{64}) size: \d+\n$/m.exec(pushed) ?? [];
    assert.match(await type(`push ${name}`), /: Layer already exists\n/);
    const before = await type(`image inspect --format {{.Id}} ${name}`);
    await type(`rmi web:1 ${name}`);
    assert.equal(await type("images -q"), "");

    const pulled = await type(`pull ${name}`);
    assert.equal(pulled.match(/: Pull complete$/gm)?.length, 2);
    assert.ok(pulled.endsWith(`Digest: ${digest}\nStatus: Downloaded newer image for ${name}\n${name}\n`), pulled);
    assert.match(await type(`pull ${name}`), /\nStatus: Image is up to date for /);
    assert.equal(await type(`image inspect --format {{.Id}} ${name}`), before);
    assert.equal(await type("images --format {{.Digest}}"), `${digest}\n`);
    assert.match(await refusal(`pull ${registry.host}/team/web:9`), /manifest for .*\/team\/web:9 not found/);

    await type(`save -o ${file} ${name}`);
    assert.equal(statSync(file).mode & 0o777, 0o600);
    assert.match(await type("image prune -af"), /Total reclaimed space: \d/);
    assert.equal(await type(`load -i ${file}`), `Loaded image: ${name}\n`);
    assert.equal(await type(`image inspect --format {{.Id}} ${name}`), before);
    await type(`logout ${registry.host}`);
    assert.match(await refusal(`pull ${name}`), /may require 'tsswarm login/);
  });
}
