// Parses a Dockerfile into stages, following BuildKit's rules. Does not expand variables or look up images.

import { BuildError } from "../error.ts";
import { readFlags } from "./flags.ts";
import { instructionOf } from "./instruction.ts";
import { LinesError, atLines, quoted, syntaxError } from "./errors.ts";
import { type LocatedStatement, type Syntax, readSyntax } from "./syntax.ts";
import type { Dockerfile, Instruction, InstructionOf, Stage } from "./types.ts";

type OpenStage = Stage & { readonly instructions: Instruction[] };

/** Throws InvalidArgument, as a BuildError if the error points to specific lines. */
export function parseDockerfile(bytes: Uint8Array, name: string): Dockerfile {
  try {
    return inStages(readSyntax(bytes));
  } catch (error) {
    if (!(error instanceof LinesError)) throw error;
    const { lines, message } = error;
    throw new BuildError(syntaxError(`dockerfile parse error on line ${lines.first}: ${message}`), {
      name,
      bytes,
      lines,
    });
  }
}

/** Parses a standalone instruction, such as an ONBUILD trigger. Throws InvalidArgument. */
export function parseInstruction(text: string): Instruction {
  const [statement, ...more] = readSyntax(Buffer.from(text)).statements;
  if (statement === undefined || more.length > 0) throw syntaxError(`${quoted(text)} is not a single instruction`);
  return instructionOf(statement);
}

function inStages({ escape, warnings, statements }: Syntax): Dockerfile {
  const args: InstructionOf<"ARG">[] = [];
  const stages: OpenStage[] = [];
  const add = (instruction: Instruction): void => {
    const stage = stages.at(-1);
    if (stage !== undefined) stage.instructions.push(instruction);
    else if (instruction.kind === "ARG") args.push(instruction);
    else throw syntaxError(`no build stage in current context: ${instruction.kind} needs a FROM before it`);
  };
  for (const statement of statements) {
    atLines(statement.lines, () => {
      if (statement.keyword === "FROM") stages.push(stageOf(statement));
      else add(instructionOf(statement));
    });
  }
  if (stages.length === 0) throw syntaxError("dockerfile contains no stages to build: it has no FROM");
  return { escape, args, stages, warnings };
}

function stageOf({ args, flags, text, lines }: LocatedStatement): OpenStage {
  const platform = readFlags(flags, ["platform"]).text("platform");
  const [base = "", as = "", name = ""] = args;
  if (args.length !== 1 && (args.length !== 3 || as.toUpperCase() !== "AS"))
    throw syntaxError("FROM requires either one or three arguments");
  if (name !== "" && !/^[a-z][\w.-]*$/i.test(name))
    throw syntaxError(
      `invalid name for build stage: ${quoted(name)}, name can't start with a number or contain symbols`,
    );
  return { text, lines, base, name: name.toLowerCase(), platform, instructions: [] };
}
