// Bundles the daemon and its worker threads as ES modules with shared chunks. V8 keeps the source of every loaded chunk
// on the heap, so the options aim at little text. Names are preserved for stack traces.

import { readFile } from "node:fs/promises";
import { basename } from "node:path";
import { type BuildOptions, type Plugin, build, transform } from "esbuild";

/**
 * Importing a built-in module evaluates all its lazy exports: `node:http` loads undici, and `node:tls` the root
 * certificates. This substitutes a module from which tree shaking removes the unused exports.
 */
const lazyBuiltins: Plugin = {
  name: "lazy-builtins",
  setup(bundler) {
    bundler.onResolve({ filter: /^node:/ }, ({ kind, path }) =>
      kind === "import-statement" ? { path, namespace: "builtin", sideEffects: false } : undefined,
    );
    bundler.onLoad({ filter: /^/, namespace: "builtin" }, ({ path }) => ({
      contents: [
        `const builtin = process.getBuiltinModule("${path}");`,
        "export default builtin;",
        ...Object.keys(process.getBuiltinModule(path) ?? {}).map(
          (name) => `export const ${name} = /* @__PURE__ */ Reflect.get(builtin, "${name}");`,
        ),
      ].join("\n"),
    }));
  },
};

/** The generated codecs, the object model and the packages that every daemon loads. */
const ALWAYS_LOADED =
  /\/proto\/(gen|model)\/.+\.ts$|\/node_modules\/(@grpc|@bufbuild|async-mutex|commander|dns-packet|ipaddr\.js)\/.+\.js$/;

/** Those are a large part of a daemon, and their variables' names add nothing to a stack trace. */
const shortVariables: Plugin = {
  name: "short-variables",
  setup(bundler) {
    bundler.onLoad({ filter: ALWAYS_LOADED }, async ({ path }) => {
      const options = {
        loader: path.endsWith(".ts") ? "ts" : "js",
        minifyIdentifiers: true,
        sourcemap: "inline",
        sourcefile: basename(path),
      } as const;
      return { contents: (await transform(await readFile(path), options)).code };
    });
  },
};

/**
 * esbuild splits chunks only at import(), so each library that proto/base/on-demand.cjs requires is left out here and
 * added to `entryPoints`, to be bundled as a file of its own.
 */
function onDemandFiles(entryPoints: Record<string, string>): Plugin {
  return {
    name: "on-demand-files",
    setup(bundler) {
      bundler.onResolve({ filter: /^[@\w]/ }, ({ importer, path }) => {
        if (basename(importer) !== "on-demand.cjs") return undefined;
        const name = `library-${path.replaceAll(/\W+/g, "-")}`;
        entryPoints[name] = path;
        return { path: `./${name}.cjs`, external: true };
      });
    },
  };
}

export async function bundleDaemon(common: BuildOptions): Promise<void> {
  const libraries: Record<string, string> = {};
  await build({
    ...common,
    entryPoints: {
      tsswarmd: "deploy/daemon/main.ts",
      "dns-stand-in": "agent/dns-stand-in.ts",
      "lease-keeper": "agent/lease-keeper.ts",
      "copy-worker": "agent/builder/copy/copy-worker.ts",
      "files-worker": "native/files/files-worker.ts",
      "layer-worker": "native/tar/layer-worker.ts",
      "password-worker": "native/passwords/password-worker.ts",
    },
    splitting: true,
    format: "esm",
    // grpc-js requires it only for the channelz and ORCA services, whose .proto files are not bundled either.
    external: [...(common.external ?? []), "@grpc/proto-loader"],
    plugins: [lazyBuiltins, shortVariables, onDemandFiles(libraries)],
    minifyWhitespace: true,
    minifySyntax: true,
    // Node prints the source line of an uncaught exception.
    lineLimit: 200,
  });
  await build({
    ...common,
    entryPoints: libraries,
    format: "cjs",
    outExtension: { ".js": ".cjs" },
    banner: {},
    minifyWhitespace: true,
    lineLimit: 200,
  });
}
