// Writes the client package's type declarations, which need no other package, not even Node's types. Declarations
// that are tagged as internal are left out.

import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { preconditionError } from "../../../proto/base/errors.ts";

export const API = "deploy/client/index";
/** Only in statements, because a comment may have the same words. */
const IMPORT = /(?<=^(?:import|export) .*)from "([^"]+)"/gm;

/**
 * `work` is a temporary directory. Returns the declared modules with message types, such as "proto/gen/specs".
 * index.d.ts exports them and the API.
 */
export function writeDeclarations({ out, root, work }: Readonly<Record<"root" | "work" | "out", string>>): string[] {
  const compilerOptions = {
    rootDir: root,
    outDir: work,
    composite: false,
    declaration: true,
    noCheck: true,
    stripInternal: true,
    types: [],
  };
  const project = { extends: join(root, "tsconfig.json"), compilerOptions, files: [join(root, `${API}.ts`)] };
  mkdirSync(work, { recursive: true });
  writeFileSync(join(work, "tsconfig.json"), JSON.stringify(project));
  execFileSync(join(root, "node_modules/.bin/tsc"), ["-p", work], { stdio: ["ignore", "inherit", "inherit"] });
  // Scripts never see the client that operations take, and its types depend on Node's.
  writeFileSync(join(work, "deploy/client/client.d.ts"), "export type DaemonClient = Record<string, any>;\n");
  const modules = new Set([API]);
  for (const module of modules) {
    const emitted = readFileSync(join(work, `${module}.d.ts`), "utf8");
    const text = (isGenerated(module) ? messagesOnly(emitted) : emitted).replace(IMPORT, (_all, path: string) => {
      if (!path.startsWith(".")) throw preconditionError(`the types of ${module} depend on ${path}`);
      const name = path.replace(/\.[jt]s$/, "");
      modules.add(join(dirname(module), name));
      return `from "${name}.js"`;
    });
    mkdirSync(dirname(join(out, module)), { recursive: true });
    writeFileSync(join(out, `${module}.d.ts`), text);
  }
  const messages = [...modules].filter(isGenerated).sort();
  writeFileSync(join(out, "index.d.ts"), [API, ...messages].map((each) => `export * from "./${each}.js";\n`).join(""));
  return messages;
}

function isGenerated(module: string): boolean {
  return module.startsWith("proto/gen/");
}

/** Removes grpc-js's server interface and the wire format. */
function messagesOnly(text: string): string {
  return text
    .replace(/^import .* from "@(grpc|bufbuild)\/.*\n/gm, "")
    .replace(/^export interface \w+ extends UntypedServiceImplementation \{\n[^]*?^\}\n/gm, "")
    .replace(/^ +(encode|decode)\(.*\n/gm, "")
    .replace(/(: |=> )Buffer\b/g, "$1Uint8Array");
}
