// Loads a module as it would run on Windows: with path.win32, the platform "win32", and a file system that takes
// backslashes as separators. It cannot show how Windows itself behaves.

import * as fs from "node:fs";
import * as promises from "node:fs/promises";
import { createRequire } from "node:module";
import { win32 } from "node:path";
import { fileURLToPath } from "node:url";
import { compileFunction } from "node:vm";
import { build } from "esbuild";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

/** `paths` are relative to the repository. Returns the exports of all of them. */
export async function asOnWindows(...paths: readonly string[]): Promise<unknown> {
  const { outputFiles } = await build({
    stdin: { contents: paths.map((path) => `export * from "./${path}";`).join(""), resolveDir: ROOT },
    bundle: true,
    write: false,
    format: "cjs",
    platform: "node",
    packages: "external",
    supported: { "dynamic-import": false },
    plugins: [
      {
        name: "no-native-code",
        setup: (bundler) =>
          bundler.onResolve({ filter: /\/native\/index\.ts$/ }, () => ({ path: `${ROOT}native/tar/tar-reader.ts` })),
      },
    ],
    define: { "process.platform": '"win32"' },
    logLevel: "error",
  });
  const replaced: Readonly<Record<string, object>> = {
    "node:path": win32,
    "node:fs": withBackslashes(fs),
    "node:fs/promises": withBackslashes(promises),
  };
  const module = { exports: {} };
  const require = (name: string): unknown => replaced[name] ?? createRequire(import.meta.url)(name);
  compileFunction(outputFiles[0]?.text ?? "", ["require", "module"]).call(undefined, require, module);
  return module.exports;
}

function withBackslashes(functions: object): object {
  const entries = Object.entries(functions).map(([name, value]: [string, unknown]) => {
    if (typeof value !== "function") return [name, value];
    const paths = /^(rename|link)/.test(name) ? 2 : 1;
    const converted = (arg: unknown, index: number): unknown =>
      index < paths && (typeof arg === "string" || Buffer.isBuffer(arg)) ? String(arg).replaceAll("\\", "/") : arg;
    return [name, (...args: readonly unknown[]): unknown => Reflect.apply(value, undefined, args.map(converted))];
  });
  return Object.fromEntries(entries) as object;
}
