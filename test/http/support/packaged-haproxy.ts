// Checks the HAProxy in an unpacked package.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { runProgram } from "../../cluster/support/program.ts";
import { freePort } from "./ports.ts";
import { processFixture } from "./process-fixture.ts";

const SERVICE = `core.register_service("hello", "http", function(applet)
  applet:set_status(200)
  applet:start_response()
  applet:send(string.format("%d", math.sqrt(49)))
end)`;

/** `prefix` holds the package's `bin` and `lib`. */
export async function checkPackagedHaproxy(t: TestContext, prefix: string): Promise<void> {
  const { signal } = t;
  const programs = join(prefix, "lib/tsswarm");
  const dir = join(programs, "haproxy");
  const doctor = await runProgram([join(prefix, "bin/tsswarm"), "--context", "default", "doctor"]);
  assert.equal(/^ok +haproxy +version 3\.0\.\S+ at (.*)$/m.exec(doctor.stdout)?.[1], join(dir, "haproxy"));
  const licenses = readFileSync(join(programs, "THIRD-PARTY-LICENSES"), "utf8");
  for (const name of ["haproxy", "openssl", "lua5.4"]) assert.ok(licenses.includes(`apt-get source ${name}=`), name);

  const { haproxy, configure } = await processFixture(t, { haproxyPath: join(dir, "haproxy") });
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=web.test";
  execFileSync("openssl", `${request} -out web.pem -keyout web.pem.key`.split(" "), {
    cwd: haproxy.directory,
    stdio: "pipe",
  });
  writeFileSync(join(haproxy.directory, "hello.lua"), SERVICE);
  const port = await freePort();
  await configure("unused", [
    ...["global", "lua-load hello.lua"],
    ...["frontend tls", `bind 127.0.0.1:${port} ssl crt web.pem`, "http-request use-service lua.hello"],
  ]);
  const ca = readFileSync(join(haproxy.directory, "web.pem"));
  const loadAndCheck = async (): Promise<void> => {
    await haproxy.load(signal);
    const body = await new Promise<string>((resolve, reject) => {
      const options = { host: "127.0.0.1", servername: "web.test", port, ca, agent: false, signal };
      get(options, (response) => resolve(text(response))).on("error", reject);
    });
    assert.equal(body, "7");
    const maps = readFileSync(`/proc/${(await haproxy.workers(signal)).current ?? 0}/maps`, "utf8");
    const libraries = maps.match(/\/\S+\.so.*$/gm) ?? [];
    assert.ok(libraries.includes(join(dir, "lib/libssl.so.3")));
    assert.deepEqual(
      libraries.filter((path) => !path.startsWith(dir) || path.endsWith("(deleted)")),
      [],
    );
  };
  await loadAndCheck();
  // An upgrade replaces every file.
  renameSync(dir, `${dir}.old`);
  cpSync(`${dir}.old`, dir, { recursive: true });
  rmSync(`${dir}.old`, { recursive: true });
  await loadAndCheck();
}
