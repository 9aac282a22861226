// Fuzzes the Dockerfile parser and the expansion of variables, starting from the Dockerfiles of the recorded builds.

import { readFileSync } from "node:fs";
import { expandHeredoc, expandWord, expandWords } from "../../agent/builder/dockerfile/expand.ts";
import { parseDockerfile } from "../../agent/builder/dockerfile/parse.ts";
import { type Target, unlessRejected } from "./mutate.ts";

const cases = JSON.parse(readFileSync(new URL("../data/build.json", import.meta.url), "utf8")) as Readonly<
  Record<string, Readonly<Record<string, unknown>>>
>;
const recorded = Object.values(cases)
  .map((files) => files["context/Dockerfile"])
  .filter((text): text is string => typeof text === "string" && text.length > 0 && text.length < 2_000);

const NEWER_SYNTAX = [
  "FROM a\nRUN --mount=type=cache,target=/c,sharing=locked,uid=1 --network=none <<-'A' cat <<B\n\tx\n\tA\n$y\nB\n",
  'FROM a\nARG v=${a#*/}${a%%.*}${a//x/y}${b:?no}${a:+"q r"}\nCOPY --chmod=u+x --parents --exclude=*.md <<E /x\nE\n',
  'FROM a\nHEALTHCHECK --interval=1m3s --retries=2 CMD ["a"]\nADD --checksum=sha256:00 --keep-git-dir a b\n',
];

const scope = { escape: "\\", variables: new Map(Object.entries({ a: "dir/x.tar.gz", empty: "", wide: "é😀 x" })) };

export const dockerfile: Target = {
  samples: [...recorded, ...NEWER_SYNTAX.flatMap((text) => Array<string>(20).fill(text))].map((text) =>
    Buffer.from(text),
  ),
  tokens: [
    ...["\\\n", "\r\n", "\n", " ", "\t", "#", '"', "'", "`", "\\", "[", "]", ",", "=", "--", "\0", "\xef\xbb\xbf"],
    ...["$", "${", "}", "${a", "${wide#", "${a/", ":-", "%%", "*", "?", "\xf0\x9f\x98\x80", "\\u0000", "__proto__"],
    ...["<<", "<<-E\n", "\nE\n", "# escape=`\n", "# check=skip=all\n", "ONBUILD ", "FROM ", " AS ", "--mount=", "1e9"],
  ],
  check(input) {
    unlessRejected(() => parseDockerfile(input, "Dockerfile"));
    for (const expand of [expandWord, expandWords, expandHeredoc])
      unlessRejected(() => expand(input.toString(), scope));
  },
};
