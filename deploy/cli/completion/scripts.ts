// Shell completion scripts. They call `tsswarm __complete`, which prints one line per suggestion: a word, a tab and a
// description.

const BASH = `# bash completion for tsswarm
_tsswarm() {
    # Split on spaces only. Bash also splits at = and :, but image names contain colons.
    local line=\${COMP_LINE:0:COMP_POINT} words=() word part
    read -ra words <<< "$line"
    [[ $line != *[[:space:]] ]] || words+=("")
    word=\${words[-1]}
    COMPREPLY=()
    while IFS=$'\\t' read -r part _; do
        COMPREPLY+=("$part")
    done < <("$1" __complete "\${words[@]:1}" 2> /dev/null)
    # Bash replaces only the text after its last word break.
    part=\${COMP_WORDS[COMP_CWORD]}
    [[ $part != [=:]* ]] || part=
    part=\${word%"$part"}
    COMPREPLY=("\${COMPREPLY[@]#"$part"}")
}
complete -o bashdefault -o default -F _tsswarm tsswarm
`;

const ZSH = `#compdef tsswarm
# zsh completion for tsswarm
_tsswarm() {
    local -a found
    local word about
    while IFS=$'\\t' read -r word about; do
        found+=("\${word//:/\\\\:}:$about")
    done < <("\${words[1]}" __complete "\${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2> /dev/null)
    if (( $#found )); then
        _describe tsswarm found
    else
        _files
    fi
}
# When autoloaded, this file is the completion function. When sourced, it only registers the function.
if [[ $funcstack[1] == _tsswarm ]]; then
    _tsswarm "$@"
else
    compdef _tsswarm tsswarm
fi
`;

const FISH = `# fish completion for tsswarm
function __tsswarm_complete
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l found ($words[1] __complete $words[2..-1] "$word" 2> /dev/null)
    if test (count $found) -gt 0
        printf '%s\\n' $found
    else
        __fish_complete_path "$word"
    end
end
complete -c tsswarm -f -a '(__tsswarm_complete)'
`;

export interface Shell {
  readonly script: string;
  /** The command that loads the script into the current shell. */
  readonly use: string;
}

export const SHELLS: Readonly<Record<string, Shell>> = {
  bash: { script: BASH, use: "source <(tsswarm completion bash)" },
  fish: { script: FISH, use: "tsswarm completion fish | source" },
  zsh: { script: ZSH, use: "source <(tsswarm completion zsh)" },
};
