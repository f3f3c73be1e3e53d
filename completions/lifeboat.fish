# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_lifeboat_global_optspecs
    string join \n r/repo= config= i/identity= passphrase-file= passphrase-command= passphrase-fd= cache-dir= state-dir= memory-limit= limit-upload= limit-download= connections= as-of= json q/quiet v/verbose no-progress color= h/help V/version
end

function __fish_lifeboat_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_lifeboat_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_lifeboat_using_subcommand
    set -l cmd (__fish_lifeboat_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c lifeboat -n "__fish_lifeboat_needs_command" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_needs_command" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -s V -l version -d 'Print version'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "setup" -d 'Set this machine up, or change that: folders, stores, recipients, schedule and kit'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "init" -d 'Create a repository'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "backup" -d 'Take a snapshot of files, or of a program\'s output'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "wal" -d 'Archive PostgreSQL\'s write-ahead log, for point-in-time recovery'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "schedule" -d 'Run backups, checks and drills automatically'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "config" -d 'Check the configuration file, and store a copy in the repository'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "key" -d 'Manage the keys that open the repository'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "host" -d 'Add hosts to a repository, list them, and retire or pause them'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "kit" -d 'Create and test a kit for recovering on an empty machine'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "snapshots" -d 'List snapshots'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "ls" -d 'List the contents of a snapshot'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "cat" -d 'Print files from a snapshot'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "dump" -d 'Write a directory from a snapshot as a tar archive'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "mount" -d 'Show snapshots as a read-only file system'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "browse" -d 'Find and download files in a web browser'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "find" -d 'Find files by name in snapshots'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "history" -d 'List the versions of one file'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "diff" -d 'Compare two snapshots, or a snapshot and the live tree'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "stats" -d 'Show size and savings'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "growth" -d 'Show which directories make the backups grow'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "system" -d 'Examine a machine: disks, boot loader, packages, services, accounts'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "restore" -d 'Restore files'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "rescue" -d 'Rescue lost hosts: restore all of their jobs, and verify the result'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "database" -d 'List the database dumps of a snapshot, and load them'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "bootstrap" -d 'Restore the configuration, runbooks and plans onto an empty machine'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "plan" -d 'Plan restores: build, review and apply them step by step'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "runbook" -d 'Run a recovery step by step, with approvals and a journal'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "status" -d 'Show whether everything is backed up, checked and drilled as it should be'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "check" -d 'Look for damage in the repository'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "drill" -d 'Rehearse recoveries, and prove that they work'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "ci" -d 'Rehearse restores in a CI system'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "watch" -d 'Raise an alarm when an objective is missed'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "monitor" -d 'Report the state of all backups to Prometheus, Nagios or Zabbix'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "notify" -d 'Send notifications, and see who acknowledged them'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "forget" -d 'Forget snapshots by a policy, or by name'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "protect" -d 'Protect snapshots from being forgotten'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "undelete" -d 'Recover forgotten snapshots'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "prune" -d 'Free space by deleting data that no snapshot needs'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "repair" -d 'Repair everything that can be repaired without loss, and show the next step'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "recover" -d 'Undo an attack on a repository whose bucket keeps versions'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "copy" -d 'Copy snapshots into another repository'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "import" -d 'Import snapshots from restic or from a tar archive'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "rewrite" -d 'Remove files from old snapshots, or change their tags'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "disk" -d 'Rotate several backup disks at one mount point'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "replica" -d 'Manage the replicas of a repository on several stores'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "lock" -d 'Renew and audit the S3 Object Locks that protect snapshots'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "store" -d 'Test a repository\'s store, and print a bucket\'s policies and lifecycle rules'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "serve" -d 'Serve a repository to hosts that log in over SSH'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "demo" -d 'Try Lifeboat out in a temporary directory'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "help" -d 'Show the help of a command, or the options that every command has'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "man" -d 'Print a manual page, or write all of them'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "completions" -d 'Print a shell\'s completions'
complete -c lifeboat -n "__fish_lifeboat_needs_command" -f -a "version" -d 'Print the version and the formats it reads'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l from-restic -d 'Migrate from restic: import its snapshots, and back up the paths that it recently saved on this machine' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l restic-password-file -d 'Read restic\'s password from a file (default: from restic\'s environment variables, or prompt)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l join -d 'Join a repository with the file that `lifeboat host add` wrote' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l notify -d 'Notify this mail address or URL of failures, or `nobody`; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l notify-as -d 'The type of the --notify URL, if it cannot be detected' -r -f -a "webhook\t''
healthchecks\t''
uptime-kuma\t''
ntfy\t''
slack\t''
discord\t''
teams\t''"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l mail-server -d 'The mail server for --notify, as HOST or HOST:PORT' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l mail-user -d 'The login at the mail server' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l mail-password-file -d 'Read the password of --mail-user from a file, instead of asking' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l mirror -d 'Keep a copy of everything on a second store; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l swap-within -d 'Let a mirror\'s disk be unplugged for this long without an alarm, and ask for a swap after it' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l schedule -d 'When to back up, such as `daily 02:17` or cron\'s `17 2 * * *`; `never` installs no schedule' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l kit -d 'The kit\'s archive (default: lifeboat-kit-HOST.tar, in the current directory unless that is in a source)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l point-in-time -d 'Archive the log of PostgreSQL, MySQL or MariaDB, to allow recovery to any second within this period' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l remove -d 'Stop backing up this folder; its snapshots stay until retention removes them' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l remove-exclude -d 'Back up again what this pattern excludes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l remove-notify -d 'Stop notifying this mail address, URL or name' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l remove-mirror -d 'Stop using this mirror; its data is not deleted' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l move-to -d 'Move the repository to this store, with its keys and its whole history' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l job -d 'The job whose folders, exclusions, schedule or retention change (default: `files`)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l shares -d 'Print N shares of a new key, any M of which open the repository; each share is printed on its own sheet' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l kit-passphrase-file -d 'Read the present passphrase of the kit that is renewed; it is needed to add the login of a new store' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l new-passphrase-file -d 'Read the new passphrase from the first line of a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l new-passphrase-command -d 'Read the new passphrase from the first line that a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s e -l exclude -d 'Exclude files and directories that match this pattern; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l iexclude -d 'Like --exclude, but case-insensitive' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l exclude-file -d 'Read patterns from a file, one per line' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l exclude-if-present -d 'Exclude the contents of directories that contain this file' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l exclude-larger-than -d 'Exclude files larger than this' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l exclude-xattr -d 'Exclude files with this extended attribute, such as user.xdg.robots.backup' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-last -d 'Keep this many of the newest snapshots' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-within -d 'Keep all snapshots younger than this, such as 14d or 1y6mo' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-hourly -d 'Keep the newest snapshot of each of N hours, or of each hour within an interval such as 2d' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-daily -d 'Keep the newest snapshot of each of N days, or of each day within an interval; days without a snapshot do not count' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-weekly -d 'Keep the newest snapshot of each of N weeks, which begin on Monday, or of each week within an interval' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-monthly -d 'Keep the newest snapshot of each of N months, or of each month within an interval' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-quarterly -d 'Keep the newest snapshot of each of N quarters, or of each quarter within an interval' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-yearly -d 'Keep the newest snapshot of each of N years, or of each year within an interval. For any period, `unlimited` keeps one snapshot per period forever' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l keep-tag -d 'Keep all snapshots with this tag, or with any of several tags' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l time-zone -d 'Use this time zone for calendar periods, such as Europe/Berlin, instead of this machine\'s' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l max-forget -d 'Forget at most this percentage of a job\'s snapshots at once, the youngest first; 25% if not given' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l whole-machine -d 'Back up the whole machine: every local file system, its state and its databases'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l dump-databases -d 'Dump every running database server, even outside the paths, without asking about each'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l laptop -d 'This machine is often off or away, so allow 12 days without a backup (default: if it has a battery)'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l no-kit -d 'Do not create a kit'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l seal-secrets -d 'Seal the secrets of channels and runbooks into the kit, so that a new machine can notify people'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s y -l yes -d 'Ask no questions, and proceed'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l remove-schedule -d 'Stop backing up automatically'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l accept-loss -d 'Move, or remove a mirror, although snapshots are left behind; alone, stop waiting for other hosts to move, or stay in a store that this host has left'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l key-inside -d 'Store a new key in the archive: anyone who has the archive can read every backup'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l new-passphrase -d 'Prompt for the new passphrase on the terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l exclude-caches -d 'Exclude the contents of directories marked with CACHEDIR.TAG'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l nodump -d 'Exclude files with the `d` attribute (chattr +d)'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s x -l one-file-system -d 'Do not cross file system boundaries; mount points are kept as empty directories'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand setup" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l recipient -d 'Let this age or ssh public key, or the keys in this file, open the repository' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l like -d 'Split data into the same chunks as this repository, so that `lifeboat copy` between the two is fast' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l other-identity -d 'Open the other repository with this age identity file or ssh key; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l other-passphrase-file -d 'Read the other repository\'s passphrase from the first line of a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l other-passphrase-command -d 'Read the other repository\'s passphrase from the first line a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l label -d 'A comment on the first key slots, shown by `key list`' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l passphrase -d 'Let a passphrase open it, in addition to the recipients'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l allow-unsafe-store -d 'Has no effect'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l no-next -d 'Do not print the next command; `setup` runs it itself'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand init" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l files-from -d 'Back up the paths listed in FILE as well; `-` is standard input; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l only-job -d 'Run only this one of the selected jobs, for which the parent has entered a user namespace' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l tag -d 'Tag the snapshot; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l host -d 'Record the snapshot under this host name instead of the machine\'s own' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l time -d 'Use this time for the snapshot instead of the current time' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s e -l exclude -d 'Exclude files and directories that match this pattern; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l iexclude -d 'Like --exclude, but case-insensitive' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l exclude-file -d 'Read patterns from a file, one per line' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l exclude-if-present -d 'Exclude the contents of directories that contain this file' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l exclude-larger-than -d 'Exclude files larger than this' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l exclude-xattr -d 'Exclude files with this extended attribute, such as user.xdg.robots.backup' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l compression -d 'The zstd level, from -7 (fastest) to 22 (smallest)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l read-concurrency -d 'Read this many files at once' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l stdin-name -d 'The name of standard input in the snapshot' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l command -d 'Back up the output of PROGRAM under this name; if the program fails, so does the backup' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l all -d 'Run every configured job, one after another'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l exclude-caches -d 'Exclude the contents of directories marked with CACHEDIR.TAG'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l nodump -d 'Exclude files with the `d` attribute (chattr +d)'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s x -l one-file-system -d 'Do not cross file system boundaries; mount points are kept as empty directories'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s n -l dry-run -d 'Show which files would be backed up or excluded, and why; store nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l force -d 'Read every file again, changed or not'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l ignore-ctime -d 'Do not treat a new ctime as a change; for network and FUSE file systems'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l ignore-inode -d 'Do not treat a new inode number as a change; for network and FUSE file systems'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l with-atime -d 'Record access times as well'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l stdin -d 'Back up standard input'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l allow-empty -d 'Take a snapshot even if the stream is empty, which is otherwise an error'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l system -d 'Capture the system state as well: disks, boot loader, packages, services, accounts, network'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l with-luks-headers -d 'Include LUKS headers: a header plus any passphrase it ever had can unlock the disk'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand backup" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -f -a "setup" -d 'Prepare a database server for the archiving of its log, and verify that it works'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -f -a "list" -d 'Show the archived log of each database server: its recovery window, and any gaps'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -f -a "show" -d 'List the transactions of MySQL or MariaDB around a time'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -f -a "archive" -d 'Archive the binary log of MySQL or MariaDB up to now'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -f -a "push" -d 'Store a WAL file: PostgreSQL\'s archive_command'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and not __fish_seen_subcommand_from setup list show archive push fetch" -f -a "fetch" -d 'Fetch a WAL file: PostgreSQL\'s restore_command'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l wait -d 'How long to wait for the segment' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l apply -d 'Change the server\'s settings, and write its files'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l replace -d 'Replace another program\'s archive_command'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from setup" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l around -d 'The time in the middle of the period [default: now]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l within -d 'How far the period reaches to either side' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l grep -d 'Only transactions with this text in a statement, in any case' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l trusted -d 'Trust snapshots whose key has been removed from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from archive" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l key -d 'Use the key that `wal setup` has written to this file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l waiting-limit -d 'Drop the file, with exit status 0, if this much WAL is queued after it; this leaves a gap' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l alone -d 'Store only this file, not the files queued after it'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l check -d 'Only test whether this account and key can store the WAL'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from push" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l system -d 'The cluster\'s system identifier [default: read from the data directory, which is the working directory]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l trusted -d 'Trust snapshots whose key has been removed from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand wal; and __fish_seen_subcommand_from fetch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -f -a "install" -d 'Run the scheduled jobs automatically, by systemd timers or cron'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -f -a "print" -d 'Show the systemd units, cron lines, compose file or Kubernetes CronJobs, and write nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -f -a "remove" -d 'Stop scheduled runs, and remove their files'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -f -a "list" -d 'List the scheduled runs with their times, and whether they are installed as configured'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -f -a "run" -d 'Run all tasks on their schedules, in the foreground; or run one now, like its timer does'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and not __fish_seen_subcommand_from install print remove list run health" -f -a "health" -d 'Check that the foreground scheduler runs and that its backups work, as a container\'s health check'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l with -d 'Use systemd or cron (default: systemd if it is running)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l dir -d 'Write the files to this directory, and start or stop nothing' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from install" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l with -d 'What to print (default: systemd if it is running, otherwise cron)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l dir -d 'The directory that the files of systemd or cron are meant for' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l image -d 'The container image, for compose and cronjob' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l node -d 'The Kubernetes node that runs the CronJobs, and has their sources (default: the configured host)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from print" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l with -d 'Use systemd or cron (default: systemd if it is running)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l dir -d 'Write the files to this directory, and start or stop nothing' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l with -d 'Use systemd or cron (default: systemd if it is running)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l dir -d 'Write the files to this directory, and start or stop nothing' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from run" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l liveness -d 'Check only that the scheduler runs, and is not stuck'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand schedule; and __fish_seen_subcommand_from health" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -f -a "check" -d 'List every error in the configuration, with its line number'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and not __fish_seen_subcommand_from check publish" -f -a "publish" -d 'Store the configuration in the repository, for `lifeboat bootstrap`'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand config; and __fish_seen_subcommand_from publish" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -f -a "list" -d 'List key slots: name, role, label, and what opens them'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -f -a "add" -d 'Add a key or passphrase that opens the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -f -a "remove" -d 'Remove a key: it cannot read new backups, and its future snapshots are invalid'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -f -a "rotate" -d 'Give the repository new keys for everything that is stored from now on'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -f -a "passwd" -d 'Change a passphrase'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -f -a "export" -d 'Write the repository\'s own private keys to a file, for recovery with standard tools'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and not __fish_seen_subcommand_from list add remove rotate passwd export trust" -f -a "trust" -d 'Accept a repository by its fingerprint'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l role -d 'The role of the new key' -r -f -a "writer\t'Adds snapshots; cannot read old data, forget or prune'
maintainer\t'Sees names and structure, forgets and prunes; cannot read contents'
restorer\t'Reads everything, manages keys'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l host -d 'The host that a writer\'s key is for; its signing key is created and enrolled' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l label -d 'A comment, shown by `key list`' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l group -d 'Reuse data stored by other keys in this group; keys outside the group store that data again until it has been verified' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l recipient -d 'An age or ssh public key, or a file with one per line; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l new-passphrase-file -d 'Read the new passphrase from the first line of a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l new-passphrase-command -d 'Read the new passphrase from the first line that a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l new-passphrase -d 'Prompt for the new passphrase on the terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from add" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l not-stolen -d 'Only remove the slot, and do not rotate: the key was replaced, and everything that it signed and stored remains valid'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from rotate" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l new-passphrase-file -d 'Read the new passphrase from the first line of a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l new-passphrase-command -d 'Read the new passphrase from the first line that a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l new-passphrase -d 'Prompt for the new passphrase on the terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from passwd" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -s o -l output -d 'The file to write, readable by its owner only; it must not exist. `-` is standard output' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from export" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand key; and __fish_seen_subcommand_from trust" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -f -a "add" -d 'Create a writer\'s key and a join file for a host'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -f -a "list" -d 'List every host and job in the repository, with its state'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -f -a "retire" -d 'Stop expecting backups of a host or a job; its snapshots are kept'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -f -a "pause" -d 'Temporarily suppress alarms for a host or a job'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -f -a "resume" -d 'Resume monitoring a paused or retired host or job'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and not __fish_seen_subcommand_from add list retire pause resume rename" -f -a "rename" -d 'Record that a host has been renamed'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -s o -l output -d 'The file to write (default: NAME.join, here)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l url -d 'The repository\'s address as the host sees it, if that differs' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l recipient -d 'The host\'s own public key, or a file that contains it; no key is generated then' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l ssh-key -d 'The host\'s public SSH key for `lifeboat serve`, used in its authorized_keys line' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l quota -d 'The host\'s storage quota for `lifeboat serve`, used in its authorized_keys line' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l group -d 'Share stored data with the other hosts of this group; see `lifeboat key add`' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l another-key -d 'Generate a key even if the host already has one that was generated elsewhere'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from add" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l reason -d 'A comment, shown by `host list`' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from retire" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l reason -d 'A comment, shown by `host list`' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l for -d 'For how long, such as 14d' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l until -d 'Until the end of this day or minute' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from pause" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l reason -d 'A comment, shown by `host list`' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from resume" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand host; and __fish_seen_subcommand_from rename" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -f -a "create" -d 'Create a kit: this program, the repository\'s address, the configuration, and a key'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -f -a "open" -d 'Start from a kit: open the repository, restore the configuration, and show what to type next'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -f -a "test" -d 'Prove that a kit is sufficient: open it in an empty environment, and read a file of each job'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -f -a "lease" -d 'Request an address from a DHCP server, as a bootable kit does'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and not __fish_seen_subcommand_from create open test lease reach" -f -a "reach" -d 'Check that a repository\'s server accepts connections, as a bootable kit does'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -s o -l output -d 'The archive (default: lifeboat-kit-HOST.tar, in the current directory; with -NAME for a non-default repository)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l program -d 'Include a Lifeboat binary for another CPU architecture; later renewals keep it' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l shares -d 'Print N shares of a new key, any M of which open the repository; each share is printed on its own sheet' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l kit-passphrase-file -d 'Read the present passphrase of the kit that is renewed; it is needed to add the login of a new store' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l new-passphrase-file -d 'Read the new passphrase from the first line of a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l new-passphrase-command -d 'Read the new passphrase from the first line that a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l print -d 'Also write a page to print and keep somewhere safe from a disaster'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l bootable -d 'Also write a boot image that rebuilds this machine on new hardware; see lifeboat-rebuild(7)'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l test -d 'Open the new kit in an empty environment, as `setup` does; exit status 3 if that fails'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l seal-secrets -d 'Add the secrets and certificates that channels and runbooks need, encrypted with the kit\'s key'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l no-seal-secrets -d 'Leave those secrets out without asking, even if the kit has had them'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l key-inside -d 'Store a new key in the archive: anyone who has the archive can read every backup'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l new-passphrase -d 'Prompt for the new passphrase on the terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from create" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l shares-file -d 'Read the shares from a file, instead of asking' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l host -d 'The lost host, if it is not the one that made the kit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l force -d 'Replace existing files that differ'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l recover -d 'First undo an attack on the bucket, as `lifeboat recover --apply` does'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from open" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l shares-file -d 'Read the shares from a file, instead of asking' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l require-secrets -d 'Exit with status 3 unless the kit has every secret that channels and runbooks need'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from test" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from lease" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand kit; and __fish_seen_subcommand_from reach" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l since -d 'Only snapshots from this time on, such as 2026-11-01 or "30 days ago"' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l until -d 'Only snapshots up to this time; a date means the end of that day' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l last -d 'Only the newest N' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand snapshots" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -s l -l long -d 'Show mode, owner, size and modification time'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -s R -l recursive -d 'List subdirectories recursively'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ls" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand cat" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -s o -l output -d 'Write to this file instead of standard output; it must not exist' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand dump" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l allow-other -d 'Allow access by other users, subject to the owners, modes and ACLs in the snapshots'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand mount" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l only -d 'Serve only this folder of this host, in all its snapshots' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l expires -d 'Exit after this time, such as 8h; downloads in progress may finish' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l listen -d 'The address to listen on; port 0 selects any free port' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l url -d 'The server\'s public URL, if it is behind a reverse proxy or has another host name' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l allow-unencrypted -d 'Allow an address other than loopback: the link and the files then cross the network unencrypted'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand browse" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l snapshot -d 'Only in this snapshot; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l below -d 'Only below this path' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l type -d 'Only entries of this type; may be given several times' -r -f -a "file\t'Regular files'
dir\t'Directories'
symlink\t'Symbolic links'
fifo\t'Named pipes'
socket\t'Sockets'
device\t'Character and block devices'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l newer -d 'Only entries modified at this time or later' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l older -d 'Only entries modified before this time' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l larger -d 'Only files of at least this size' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l smaller -d 'Only files smaller than this' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l ignore-case -d 'Ignore upper and lower case'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand find" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand history" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l metadata -d 'Also show entries with only metadata changes'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand diff" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand stats" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l since -d 'All snapshots from this time on, such as 2026-11-01 or "30 days ago"' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l until -d 'All snapshots up to this time' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l below -d 'Only this directory and those below it' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l depth -d 'Only directories at most this many levels below the root, or below the --below path' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l top -d 'Show this many directories; 0 shows all' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand growth" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -f -a "capture" -d 'Capture the machine\'s state without a backup'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -f -a "show" -d 'Show a machine\'s state'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and not __fish_seen_subcommand_from capture show diff" -f -a "diff" -d 'Compare two states, and show what the differences mean for a restore'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -s o -l output -d 'Write to this file; or to this new or empty directory, with the captured files (end it with /)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l root -d 'Capture the system below this directory instead of the running one' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l timeout -d 'Timeout for each part, such as 30s (default: two minutes)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l force -d 'Replace the output file, whatever it holds'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l with-luks-headers -d 'Include LUKS headers (needs an --output directory and --with-secrets)'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l with-secrets -d 'Include password hashes, container environment variables and files with secrets'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from capture" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -s s -l section -d 'Show only this section; may be given several times' -r -f -a "host\t'Names, operating system, hardware'
boot\t'Firmware, boot loaders, kernels'
storage\t'Disks and their contents, mounts, fstab'
packages\t'Packages, repositories, keys'
services\t'Units and timers'
schedules\t'Crontabs'
accounts\t'Users and groups'
settings\t'Locale, kernel parameters and modules, access control'
network\t'Interfaces, routes, names, firewall'
containers\t'Containers, images, volumes'
collectors\t'Results of the capture itself'
files\t'Files that are kept with the state'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l format -d 'The format' -r -f -a "text\t'Tables and trees'
html\t'A self-contained HTML page'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -s s -l section -d 'Compare only this section; may be given several times' -r -f -a "host\t'Names, operating system, hardware'
boot\t'Firmware, boot loaders, kernels'
storage\t'Disks and their contents, mounts, fstab'
packages\t'Packages, repositories, keys'
services\t'Units and timers'
schedules\t'Crontabs'
accounts\t'Users and groups'
settings\t'Locale, kernel parameters and modules, access control'
network\t'Interfaces, routes, names, firewall'
containers\t'Containers, images, volumes'
collectors\t'Results of the capture itself'
files\t'Files that are kept with the state'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l severity -d 'Omit less severe differences' -r -f -a "info\t'Any difference'
minor\t'Works slightly differently'
major\t'A service or connection works differently'
critical\t'May not boot, or needs other disks'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l format -d 'The format' -r -f -a "text\t'Tables and trees'
html\t'A self-contained HTML page'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l exit-code -d 'Exit with status 5 if any listed difference exists'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand system; and __fish_seen_subcommand_from diff" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s t -l target -d 'Write below this directory, which is created if necessary' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l to-file -d 'Restore a single file under this name' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l to-device -d 'Write a saved disk, or an image file, onto this block device' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l confirm -d 'Confirm that the device may be overwritten, by `serial:…`, `wwn:…` or /dev/…' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l overwrite -d 'How to treat files that already exist, without asking' -r -f -a "never\t'Keep them'
if-newer\t'Replace them only if the snapshot\'s version is newer'
keep-both\t'Keep them, and restore each version that differs beside its file, as NAME.restored-DATE.EXT'
if-changed\t'Replace them unless they are identical: files not known to be unchanged since their backup or restore are compared by content'
by-time\t'Replace them unless size and modification time are the same; faster, but misses changes that preserve both'
always\t'Compare their contents, and write the differences'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s I -l include -d 'Only entries that match this pattern; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s e -l exclude -d 'Skip entries that match this pattern, as with --include; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l map-user -d 'Map user FROM to user TO, as owner and in ACLs, each a name or a number; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l map-group -d 'Map group FROM to group TO, each a name or a number; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l warm-up -d 'Warm up packs in cold storage, wait until they can be read, and continue' -r -f -a "expedited\t'Minutes; the most expensive, and not available for deep archive classes'
standard\t'Some hours'
bulk\t'Half a day to two days; the cheapest'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l warm-up-days -d 'Number of days for which warmed-up packs stay readable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l warm-up-poll -d 'How often to check whether the packs can be read, such as 10m' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l warm-up-command -d 'Run this command with `sh -c` instead of sending requests to the store; the command reads the object keys' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l unambiguous -d 'For runbooks: fail if the snapshot\'s name could mean several hosts or jobs'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l in-place -d 'Restore to the original location'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s y -l yes -d 'Overwrite contents that no snapshot has, and reopen what was closed since the backup, without asking'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s n -l dry-run -l plan -d 'Show the plan, and restore nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l verify -d 'Read every restored file and compare it with the repository\'s checksums'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l delete -d 'Delete entries at the target that are not in the snapshot'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l no-resume -d 'Discard the journal of an interrupted restore and start again'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l no-owner -d 'Make the current user the owner of everything'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l numeric-owner -d 'Use the numeric ids of owners and groups, not their names'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l no-xattrs -d 'Do not restore extended attributes, including ACLs'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l untrusted -d 'Do not restore devices, setuid and setgid bits and file capabilities'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l trusted -d 'Restore devices, setuid and setgid bits and file capabilities even if the snapshot\'s signing key was removed'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l allow-devices -d 'Like --trusted, for devices only'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l allow-setuid -d 'Like --trusted, for setuid and setgid bits and file capabilities only'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l no-wait -d 'Request cold packs and exit with status 13; run the same command later to restore'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -s t -l target -d 'Restore below this directory, with one subdirectory per host if there are several; `/` is this system' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l to-disk -d 'Rebuild the machine on this disk: SERIAL, wwn:WWN, /dev/NODE or image:FILE; once for each of its disks' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l interface -d 'Replace network interface OLD with NEW, given by name or MAC address, as in eno1=enp3s0; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l network -d 'Give the machine its old network settings, or keep the present ones' -r -f -a "old\t''
present\t''"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l then -d 'A script to run in the rebuilt system, used by drills to add their probe' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l size -d 'The size of each image (default: that of the old disk)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l secret -d 'Read the passphrase of a LUKS container from a file, as in luks-root=FILE; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l before -d 'Use the newest snapshots up to this time, such as the last hour before an attack' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l confirm -d 'Confirm in advance, by name, that this machine may be changed or a disk overwritten; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l wipe -d 'Overwrite disks and images that are not empty'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l replace -d 'Roll back compose projects that have data on this machine to their snapshots, and LOSE newer data'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l take-over -d 'Afterwards, give this machine the host\'s name, and resume its backups, schedule and alarms'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -s n -l dry-run -d 'Show the plan, and restore nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l unattended -d 'For runbooks: change this machine without --confirm, unless that overwrites files'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l restart -d 'Start over instead of continuing an interrupted rescue'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l trusted -d 'Trust snapshots whose key has been removed from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rescue" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -f -a "list" -d 'List the database dumps of a snapshot'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and not __fish_seen_subcommand_from list restore" -f -a "restore" -d 'Load a dump into a database'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l to -d 'The destination: [USER@]HOST[:PORT] or [USER@]SOCKET[:PORT] of a server, or a file or directory' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l container -d 'Load the dump with the programs in this Docker or podman container' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l only -d 'Restore only this database from a dump that contains several; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l as -d 'Load the database under this name, beside the live one' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l table -d 'Restore only this table, with its keys, indexes, policies and grants; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l jobs -d 'The number of connections that load and compare a database [default: one for each CPU, at most 8]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l at -d 'Recover to a time, `latest`, a position in the server\'s log, or a restore point of PostgreSQL' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l timeline -d 'Follow this timeline, not the one that was in use at the target' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l map -d 'Restore a tablespace (by name or location) or pg_wal to DIR; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l set -d 'A PostgreSQL setting for the replay and the recovered cluster; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l run-as -d 'The account that the programs run as' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l bin-dir -d 'The directory of the database programs, if they are not in PATH' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l password-file -d 'Read the database user\'s password from the first line of a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l password-env -d 'Read the password from an environment variable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l password-command -d 'Read the password from the first line that a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l credentials-file -d 'A file in the database\'s own format with user and password: PGPASSFILE, or a mysql option file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l unambiguous -d 'For runbooks: fail if the snapshot\'s name could mean several hosts or jobs'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l accept -d 'Accept a database even if loading it had errors, or it differs from the dump'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l delta -d 'With --replace: overwrite the existing cluster in place, writing only the differences'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l standby -d 'Build a standby that replays all archived WAL and then follows the primary'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l replace -d 'Replace existing data'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l trusted -d 'Trust snapshots whose key has been removed from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -s n -l dry-run -d 'Show the commands without running them'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand database; and __fish_seen_subcommand_from restore" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l host -d 'The lost host, if several have published a configuration (default: this machine\'s name, or ask)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l fingerprint -d 'Refuse a repository with a different fingerprint; `lifeboat init` printed the expected fingerprint' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l force -d 'Replace existing files that differ'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand bootstrap" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -f -a "init" -d 'Write a plan file for a snapshot'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -f -a "build" -d 'Build a plan from a plan file'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -f -a "show" -d 'Show a plan, or the result of a run'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -f -a "diff" -d 'Show what differs between two plans'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -f -a "verify" -d 'Check that a plan is still valid, or that a run\'s record matches its signed copy'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -f -a "runs" -d 'List the runs of plans'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and not __fish_seen_subcommand_from init build show diff verify runs apply" -f -a "apply" -d 'Apply a plan'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -s t -l target -d 'Where the plan restores to' -r -f -a "bare-metal\t'Empty disks, from a rescue system'
running-system\t'The freshly installed system that is running'
sandbox\t'An isolated location that is removed at the end'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l name -d 'The plan\'s name (default: the snapshot\'s host)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -s o -l output -d 'Write the plan file to this new file (default: standard output)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from init" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -s o -l output -d 'Write the plan to this file as well' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l force -d 'Replace the output file, whatever it holds'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l trusted -d 'Trust snapshots whose key has been removed from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from build" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l format -d 'The format' -r -f -a "tree\t'Components and their steps'
timeline\t'Steps by time'
html\t'An HTML page with a chart'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l whole -d 'Also show Lifeboat\'s own scripts, and long lists in full, as --verbose does'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from diff" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from verify" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l repository -d 'List the signed runs in the repository, of all machines'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from runs" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l step -d 'Only this step, component or group; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l from -d 'Start with this step, component or group' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l until -d 'Stop after this step, component or group' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l confirm -d 'Confirm that this disk may be overwritten, or this machine changed' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l assume-done -d 'Treat this step, whose outcome is unknown, as done; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l repeat -d 'Rerun this step, whose outcome is unknown, or all such steps of a component or group; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l once -d 'Apply the plan only once per KEY: if a run with this key has succeeded before, show its result instead' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l secret -d 'Read the secret NAME from the first line of a file; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l warm-up -d 'Warm up packs in cold storage, wait until they can be read, and continue' -r -f -a "expedited\t'Minutes; the most expensive, and not available for deep archive classes'
standard\t'Some hours'
bulk\t'Half a day to two days; the cheapest'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l warm-up-days -d 'Number of days for which warmed-up packs stay readable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l warm-up-poll -d 'How often to check whether the packs can be read, such as 10m' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l warm-up-command -d 'Run this command with `sh -c` instead of sending requests to the store; the command reads the object keys' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -s n -l dry-run -d 'Print every step in order, and do nothing; --verbose adds Lifeboat\'s own scripts'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l accept-changes -d 'Apply the plan even if the target or the programs have changed'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l keep-sandbox -d 'Keep the sandbox at the end'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l restart -d 'Start over instead of continuing an interrupted run'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l trusted -d 'Trust snapshots whose key has been removed from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l no-wait -d 'Request cold packs and exit with status 13; run the same command later to restore'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand plan; and __fish_seen_subcommand_from apply" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "init" -d 'Write example runbooks, to be adapted'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "list" -d 'List the runbooks'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "lint" -d 'List every error in runbooks, with its line number'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "show" -d 'Show a runbook: as a tree, a checklist, a page or a diagram'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "run" -d 'Run a runbook'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "resume" -d 'Continue a run that was interrupted, has halted, or is waiting'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "status" -d 'Show the state of runs, and the people they wait for'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "approve" -d 'Approve or refuse a step that is waiting for approval'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "ack" -d 'Acknowledge a message, report a manual step as done, or choose an option'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "abort" -d 'Abort a run permanently'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "history" -d 'List runs'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "report" -d 'Report on a run, after verifying its journal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "publish" -d 'Store runbooks in the repository as well'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "fetch" -d 'Restore runbooks from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "link" -d 'Create links for answering a question'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and not __fish_seen_subcommand_from init list lint show run resume status approve ack abort history report publish fetch link serve" -f -a "serve" -d 'Receive answers by link'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l dir -d 'The directory of the runbooks (default: `runbooks` beside lifeboat.toml)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from init" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l dir -d 'The directory of the runbooks (default: `runbooks` beside lifeboat.toml)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l dir -d 'The directory of the runbooks (default: `runbooks` beside lifeboat.toml)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from lint" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l format -d 'The format' -r -f -a "tree\t'A tree, for terminals'
markdown\t'A checklist in Markdown'
html\t'An HTML page'
mermaid\t'A Mermaid diagram'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -s o -l output -d 'Write the output to a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l dir -d 'The directory of the runbooks (default: `runbooks` beside lifeboat.toml)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l force -d 'Replace the output file, whatever it holds'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -s I -l input -d 'Set an input; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l mode -d 'Run it for real, or as a drill' -r -f -a "live\t'A real run'
drill\t'A rehearsal: messages say so, and it skips steps that can change something'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l reason -d 'The reason for starting another run, for the journal and the report' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l as -d 'Your name (default: your user name)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l dir -d 'The directory of the runbooks (default: `runbooks` beside lifeboat.toml)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -s n -l dry-run -d 'Print every command, recipient, approval and wait, and do nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l another -d 'Start even if another run of this runbook is open, here or in the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l no-wait -d 'Do not wait for people: exit with status 13 if the run cannot continue without them'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l no-repository -d 'Do not use the repository for claims, copies of the journal, or answers'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from run" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l done -d 'Treat a failed step, or a step with an unknown outcome, as done, optionally with its output' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l repeat -d 'Rerun a step whose outcome is unknown, or that a take-over has reopened' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l reason -d 'The reason for the takeover, for the journal and the report' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l as -d 'Your name (default: your user name)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l take-over -d 'Take over the run from another host'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l no-redo -d 'Repeat no step when taking over, because the other host is intact and keeps what it has restored'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l no-wait -d 'Do not wait for people: exit with status 13 if the run cannot continue without them'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l no-repository -d 'Do not use the repository for claims, copies of the journal, or answers'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from resume" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -s w -l watch -d 'Follow the run until it ends'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l note -d 'A note for the journal' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l as -d 'Your name (default: your user name)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l refuse -d 'Refuse instead'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from approve" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l note -d 'A note for the journal, such as what you saw' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l file -d 'A file as evidence; its name, length and hash are recorded' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l choose -d 'The option you choose' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l as -d 'Your name (default: your user name)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l failed -d 'Report that the step could not be done'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from ack" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l reason -d 'The reason' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l as -d 'Your name (default: your user name)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from abort" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l repository -d 'Fail if the repository cannot be read, instead of listing what this machine knows'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from history" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l format -d 'The format; --json prints a JSON document' -r -f -a "markdown\t'Markdown'
html\t'An HTML page'
json\t'A JSON document'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -s o -l output -d 'Write the report to a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l force -d 'Replace the output file, whatever it holds'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l repository -d 'Compare with the signed journal and approvals in the repository as well'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from report" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l dir -d 'The directory of the runbooks (default: `runbooks` beside lifeboat.toml)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from publish" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l version -d 'An older version of one runbook' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l dir -d 'The directory of the runbooks (default: `runbooks` beside lifeboat.toml)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l force -d 'Replace an existing file'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from fetch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l for -d 'The person who gets the links' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l within -d 'How long the links are valid' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l public-url -d 'The URL of the server (default: that of the running server)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from link" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l listen -d 'The address to listen on' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l public-url -d 'The server\'s public URL, for links in messages' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l behind-proxy -d 'Allow non-loopback addresses, because the server is behind a TLS proxy'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand runbook; and __fish_seen_subcommand_from serve" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l refresh -d 'First query the repositories for the latest backups and drills of all hosts; this needs a key'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l html -d 'Print a self-contained HTML page'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l read-data-subset -d 'Read only a subset of the packs: part n of m, or a random selection of at least P% by count and by size' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l max-age -d 'Read only packs that have not been read within this time, such as 30d' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l max-time -d 'Start no new pack reads after this time, such as 1h; the next run reads the remaining packs' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l shard -d 'Only read the i-th of n parts of the packs, counted from 1, and leave the rest to --merge' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l accept -d 'Accept the current damage to this object (as named in the output) for all hosts and later checks; `none` withdraws all acceptances; `mended` resets the count of repaired objects, such as after replacing a disk' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l read-data -d 'Read every pack, and verify every chunk in it'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l replicas -d 'Compare the replicas as well: listings and sizes, and with --read-data the contents of all copies'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l merge -d 'Read no packs, but verify that other checks have read all packs within --max-age'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l repair -d 'Repair objects from parity or redundant copies, and add missing parity and copies, as scheduled checks do'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand check" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l sample -d 'Restore only this percentage of the files; databases are still loaded in full' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l dir -d 'Restore below this directory (default: /var/tmp or $TMPDIR, whichever has more free space)' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l keep -d 'Leave the restored files in this directory, used by rehearsed runbooks for their later steps' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l rto -d 'The recovery time objective, such as 4h (default: from the configuration)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l rpo -d 'How old the data may be, such as 24h (default: the `rpo` that the job\'s host has declared)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l default-rpo -d 'How old the data may be if the job\'s host has declared neither an `rpo` nor a schedule (default: any age)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l save-record -d 'Also write the signed record to this file, for `drill report FILE` and `drill verify FILE`' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l without-replica -d 'Simulate the loss of this replica; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l check -d 'A command that must succeed in the booted machine, in addition to the job\'s `boot_checks`; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l boot-timeout -d 'Timeout for the machine to boot (default: 10m with KVM, 30m without)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l memory -d 'The machine\'s memory (default: the original\'s, up to half of what is free here)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l secret -d 'Read a passphrase from a file, for a LUKS container whose header was saved, as in luks-root=FILE; repeatable' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l by -d 'Who runs the drill (default: the current user)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l approved-by -d 'Who approved the drill' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l owner -d 'Who is responsible for the findings (default: the person who runs the drill)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l fleet -d 'Drill the jobs of the other hosts that [fleet.NAME] covers, in addition to any specified jobs'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l random -d 'Restore a snapshot chosen at random instead of the newest'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l force -d 'Replace the output file, whatever it holds'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l without-cache -d 'Simulate a new machine, without local index and state'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l tool-less -d 'Restore with Python, age and zstd alone, as if there were no Lifeboat'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l boot -d 'Rebuild each host inside QEMU, and boot it without a network; saved disk images are booted too'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l trusted -d 'Trust snapshots whose key has been removed from the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -a "list" -d 'List the repository\'s drills and rescues, wherever they ran, and show which are due again'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -a "show" -d 'Show one drill, or write a report on it'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -a "report" -d 'Show one drill, or write a report on it'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and not __fish_seen_subcommand_from list show report verify" -a "verify" -d 'Verify the signed record of a drill, without the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l local -d 'Only the drills that ran on this machine; do not ask the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l format -d 'The format' -r -f -a "text\t'Text for a terminal'
html\t'One HTML page, for printing or archiving'
md\t'Markdown'
json\t'The record as JSON'
junit\t'JUnit XML'
signed\t'The signed record itself, for `drill verify` and auditors'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l fingerprint -d 'The fingerprint of the repository that must have signed the record' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l local -d 'Choose among the drills that ran on this machine; do not ask the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from show" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l format -d 'The format' -r -f -a "text\t'Text for a terminal'
html\t'One HTML page, for printing or archiving'
md\t'Markdown'
json\t'The record as JSON'
junit\t'JUnit XML'
signed\t'The signed record itself, for `drill verify` and auditors'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l fingerprint -d 'The fingerprint of the repository that must have signed the record' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l local -d 'Choose among the drills that ran on this machine; do not ask the repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from report" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l fingerprint -d 'The repository\'s fingerprint, if this machine does not know it' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand drill; and __fish_seen_subcommand_from verify" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -f -a "init" -d 'Print a pipeline that restores the newest snapshots and compares them'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and not __fish_seen_subcommand_from init prepare" -f -a "prepare" -d 'Install the database programs that a drill of this repository needs'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from init" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand ci; and __fish_seen_subcommand_from prepare" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l interval -d 'How often to check' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l once -d 'Check once and exit'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l only-new -d 'Without a terminal, print an alarm only when it begins, and then once per `repeat_after` (a day); for cron\'s mail'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l repository -d 'Before reporting that a backup is overdue, query every configured repository, and warn if that fails'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand watch" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -f -a "prometheus" -d 'Print, write, serve or push Prometheus metrics, or print alert rules'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -f -a "nagios" -d 'Print a status line for Nagios, Icinga, Naemon or Checkmk'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and not __fish_seen_subcommand_from prometheus nagios zabbix" -f -a "zabbix" -d 'Send the status to a Zabbix server or proxy, which discovers the hosts and jobs in it'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l textfile -d 'Write lifeboat.prom into this directory, from which node_exporter reads' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l push -d 'Push to this Pushgateway, replacing earlier metrics' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l listen -d 'Serve the metrics at http://ADDRESS:PORT/metrics until stopped' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l rules -d 'Print alert rules'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l dashboard -d 'Print a dashboard for Grafana'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from prometheus" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -s w -l warning -d 'Warn if the newest backup is older than this' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -s c -l critical -d 'The state is critical if the newest backup is older than this; the objectives also apply' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from nagios" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l server -d 'The server or proxy to send to; the default port is 10051' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l host -d 'This machine\'s name in Zabbix, if it differs' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l template -d 'Print the template to import'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l user-parameter -d 'Print the line for an agent\'s configuration; then set the type of the item `lifeboat.status` to Zabbix agent'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand monitor; and __fish_seen_subcommand_from zabbix" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -f -a "test" -d 'Send a test message through a channel, or through every channel of a contact'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -f -a "outbox" -d 'List, retry or drop undelivered messages'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -f -a "flush" -d 'Deliver messages that are due'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -f -a "ack" -d 'Acknowledge a problem, which ends its escalation and its reminders'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -f -a "send" -d 'Send a message of your own'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -f -a "digest" -d 'Show the daily digest: one message about all hosts'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and not __fish_seen_subcommand_from test outbox flush ack send digest call-tree" -f -a "call-tree" -d 'Drill the contact list: see who acknowledges, and how fast'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from test" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l all -d 'List delivered events as well'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -f -a "show" -d 'Show everything about one event'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -f -a "retry" -d 'Resend messages that failed or may not have arrived'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from outbox" -f -a "drop" -d 'Cancel undelivered messages'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l wait -d 'Longest time to keep trying' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from flush" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l by -d 'Your name, as the person who handles the problem (default: your user name)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l note -d 'A note for the other recipients' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from ack" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l to -d 'Names of contacts, groups or channels; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l title -d 'The title, one line' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l text -d 'The message body; `-` reads standard input' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l outcome -d 'The outcome; bad outcomes can be acknowledged and escalated' -r -f -a "started\t''
ok\t''
degraded\t''
partial\t''
failed\t''
missed\t''
damage\t''
notice\t''"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l severity -d 'The severity (default: depends on the outcome)' -r -f -a "info\t''
warning\t''
error\t''
critical\t''"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l key -d 'A key that identifies the problem: it is reported once, and the same people are notified when it is resolved' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l escalation -d 'The escalation to follow if nobody acknowledges' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l drill -d 'Mark the message as a drill'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from send" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l to -d 'Send the digest to this contact, group or channel; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from digest" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l wait -d 'How long to wait for acknowledgements' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l text -d 'The text of the message' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand notify; and __fish_seen_subcommand_from call-tree" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l host -d 'Apply the policy to this host\'s snapshots only; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l simulate -d 'Show which snapshots would be left after this time if backups continue, and forget nothing' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-last -d 'Keep this many of the newest snapshots' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-within -d 'Keep all snapshots younger than this, such as 14d or 1y6mo' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-hourly -d 'Keep the newest snapshot of each of N hours, or of each hour within an interval such as 2d' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-daily -d 'Keep the newest snapshot of each of N days, or of each day within an interval; days without a snapshot do not count' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-weekly -d 'Keep the newest snapshot of each of N weeks, which begin on Monday, or of each week within an interval' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-monthly -d 'Keep the newest snapshot of each of N months, or of each month within an interval' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-quarterly -d 'Keep the newest snapshot of each of N quarters, or of each quarter within an interval' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-yearly -d 'Keep the newest snapshot of each of N years, or of each year within an interval. For any period, `unlimited` keeps one snapshot per period forever' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l keep-tag -d 'Keep all snapshots with this tag, or with any of several tags' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l time-zone -d 'Use this time zone for calendar periods, such as Europe/Berlin, instead of this machine\'s' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l max-forget -d 'Forget at most this percentage of a job\'s snapshots at once, the youngest first; 25% if not given' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l fleet -d 'Apply the policies of [fleet.NAME] to other hosts, in addition to the policies of any specified jobs'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l force -d 'Also apply the policy to overdue jobs, and to the last snapshots before a source shrank'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l imported -d 'Apply the policy only to imported snapshots, which are otherwise always kept'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -s n -l dry-run -d 'Show what would be forgotten, and forget nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l prune -d 'Free the space afterwards, as `lifeboat prune` does'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l yes -d 'Do not ask before forgetting snapshots that a job\'s policy keeps'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand forget" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l until -d 'Protect them only until the end of this day, or until this time' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l release -d 'End their protection'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand protect" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand undelete" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l max-time -d 'Stop after this time, such as 2h; the next run continues' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l max-unused -d 'Repack partly used packs until at most this percentage of the repository is unneeded data' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l max-repack -d 'Rewrite at most this much in one run, such as 50G; without --max-unused, 5% may stay unused' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l grace-period -d 'Do not wait for backups that began longer ago than this' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -s n -l dry-run -d 'Show what would be freed, and delete nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l delete-only -d 'Only delete, and leave index updates to the next run; use this when the store is full'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l no-regroup -d 'Do not regroup data to save space or to speed up restores'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l take-over -d 'Take over from the machine that has pruned so far'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l delete-revoked -d 'Also delete snapshots that appeared after their key was removed'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand prune" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l slot -d 'Restore this key slot, which is missing but was not removed with `key remove`' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -s n -l dry-run -d 'Show what would be done, and change nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l quick -d 'Read only what is known to be damaged, and add no parity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l snapshots -d 'Discard lost data: replace each damaged snapshot with its intact remainder'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l epochs -d 'Replace a record of `prune` and `key remove` that has no intact copy'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand repair" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l to -d 'Copy the recovered repository to this directory or address; with --as-of, nothing newer is copied' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l replica -d 'Only this replica' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l apply -d 'Recover everything in place'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l keys -d 'With --as-of, also restore the key slots that were removed since'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l if-versioned -d 'Do nothing, and exit with status 0, if no store keeps versions'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand recover" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l to -d 'The repository to copy to: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l job -d 'Only snapshots of this job; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l path -d 'Only snapshots with a source at or above this path; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l other-identity -d 'Open the other repository with this age identity file or ssh key; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l other-passphrase-file -d 'Read the other repository\'s passphrase from the first line of a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l other-passphrase-command -d 'Read the other repository\'s passphrase from the first line a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l only-newer -d 'Only snapshots that are newer than the newest copy of the same job and host'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -s n -l dry-run -d 'Show what would be copied, and copy nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand copy" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -f -a "restic" -d 'Copy the snapshots of a restic repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and not __fish_seen_subcommand_from restic tar" -f -a "tar" -d 'Import a tar archive as a snapshot'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l password-file -d 'Read restic\'s password from a file' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l password-command -d 'Take restic\'s password from the first line a command prints' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l host -d 'Only snapshots of this host; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l tag -d 'Only snapshots with this tag; if given several times, with all of them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l path -d 'Only snapshots with a path at or above this one; may be given several times' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l since -d 'Only snapshots from this time on' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l until -d 'Only snapshots up to this time' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l insecure-no-password -d 'restic\'s repository has an empty password'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -s n -l dry-run -d 'Show what would be imported, and import nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from restic" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l below -d 'The directory that the archive\'s paths are relative to' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l host -d 'Record the snapshot under this host name instead of the machine\'s own' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l time -d 'The snapshot\'s time (default: when the file was written; for a pipe, the time of its newest member)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l tag -d 'Tag the snapshot; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand import; and __fish_seen_subcommand_from tar" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -s e -l exclude -d 'Remove files and directories that match this pattern; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l tag -d 'Add this tag; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l untag -d 'Remove this tag; may be given several times' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l all -d 'All snapshots'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -s n -l dry-run -d 'Show what would change, and change nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand rewrite" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -f -a "add" -d 'Add the empty disk that is mounted at the repository\'s location to the rotation'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -f -a "list" -d 'Show the age of each disk\'s last backup, and which disk is due next'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and not __fish_seen_subcommand_from add list remove" -f -a "remove" -d 'Remove a lost, broken or retired disk from the rotation'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l copy -d 'The disk is a clone of another disk; treat them as separate disks from now on'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from add" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand disk; and __fish_seen_subcommand_from remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -f -a "list" -d 'List the configured replicas'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -f -a "status" -d 'Show which replicas are reachable, and which objects each has or lacks'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -f -a "sync" -d 'Synchronize replicas: apply missed changes, and copy missing objects'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and not __fish_seen_subcommand_from list status sync remove" -f -a "remove" -d 'Check that the other replicas have everything, before you remove a replica from the configuration'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from list" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l deep -d 'Read all copies, and compare their hashes'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l from -d 'Also copy objects that only this replica has, if it is not known whether the others have lost them' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l deep -d 'Read all copies, and replace damaged ones; packs are verified with a restorer\'s key'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l delete-revoked -d 'If a replica has another history, delete the snapshots of one side whose key the other side has removed'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from sync" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l delete-objects -d 'Delete the replica\'s contents if the other replicas have everything; all copies are read and compared first'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand replica; and __fish_seen_subcommand_from remove" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -f -a "status" -d 'Show how each store keeps versions and locks objects'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -f -a "extend" -d 'Renew the locks of everything that must be kept'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -f -a "audit" -d 'Report snapshots and objects whose locks expire soon or are missing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and not __fish_seen_subcommand_from status extend audit sweep" -f -a "sweep" -d 'Permanently delete old hidden versions that are no longer locked'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from status" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l window -d 'Keep snapshots locked that are younger than this (default: `lock_window` of the configuration)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l all -d 'Renew everything that the index refers to, without reading any tree'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -s n -l dry-run -d 'Show what would be renewed, and renew nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from extend" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l within -d 'Report locks that expire within this time (default: a week, but no more than a quarter of `lock_for`)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l window -d 'Keep snapshots locked that are younger than this (default: `lock_window` of the configuration)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from audit" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l older-than -d 'Keep versions that were hidden more recently than this' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l earlier-repositories -d 'Also permanently delete the remains of earlier repositories at this location'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -s n -l dry-run -d 'Show what would be deleted, and delete nothing'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand lock; and __fish_seen_subcommand_from sweep" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -f -a "probe" -d 'Test whether a store is safe for a repository'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -f -a "policy" -d 'Print the policy that a role needs, for the bucket\'s kind of server'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and not __fish_seen_subcommand_from probe policy lifecycle" -f -a "lifecycle" -d 'Print the lifecycle rules that move old file contents to a cheaper storage class'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from probe" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l role -d 'The role' -r -f -a "writer\t'Adds snapshots; cannot read old data, forget or prune'
maintainer\t'Sees names and structure, forgets and prunes; cannot read contents'
restorer\t'Reads everything, manages keys'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l host -d 'The host of a writer\'s key: it writes its own snapshots only, and reads its own key slot' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l bucket -d 'The bucket, instead of a URL' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l prefix -d 'The repository\'s key prefix in that bucket' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l server -d 'The kind of server (default: Amazon without an endpoint, otherwise detected from the server\'s response)' -r -f -a "amazon\t'A policy for an IAM user or role'
minio\t'A policy for `mc admin policy`'
ceph\t'The bucket\'s policy, with the user added; needs the owner\'s access key'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l user -d 'The user on the server who gets the permissions (default: the name of the host, or of the role)' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l partition -d 'The AWS partition: aws, aws-cn or aws-us-gov' -r -f -a "aws\t''
aws-cn\t''
aws-us-gov\t''"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l time-based -d 'Has no effect'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from policy" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l class -d 'The storage class to move to' -r -f -a "STANDARD_IA\t''
ONEZONE_IA\t''
INTELLIGENT_TIERING\t''
GLACIER_IR\t''
GLACIER\t''
DEEP_ARCHIVE\t''"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l after-days -d 'The age at which a pack is moved' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand store; and __fish_seen_subcommand_from lifecycle" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l role -d 'The role of this key; repeat the option to combine roles' -r -f -a "writer\t'Adds this host\'s snapshots; cannot delete, replace or hide anything'
maintainer\t'Also reads everything, forgets and prunes'
restorer\t'Reads everything and manages keys; cannot delete data'
all\t'Full access, as required by `repair` and an administrator\'s machine'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l host -d 'The host whose key this is; a writer adds snapshots under this name only' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l quota -d 'Limit the total size of the data that this host has added and that is still stored' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l object-max -d 'Reject objects larger than this; each object is buffered in memory until it is complete' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand serve" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l dir -d 'Work in this directory, which must not exist, instead of a new one below $TMPDIR' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l keep -d 'Keep the directory at the end'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand demo" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand help" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -s d -l directory -d 'Write all pages below this directory, as man1/lifeboat.1 and so on' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l roff -d 'Print the page in the format of man(1)'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand man" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand completions" -s h -l help -d 'Print help (see more with \'--help\')'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -s r -l repo -d 'The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l config -d 'Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -s i -l identity -d 'Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l passphrase-file -d 'Read the repository\'s passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l passphrase-command -d 'Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l passphrase-fd -d 'Read the passphrase from the first line of an open file descriptor' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l cache-dir -d 'Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l state-dir -d 'Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]' -r -F
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l memory-limit -d 'Limit memory use to this size, such as 128M' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l limit-upload -d 'Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l limit-download -d 'Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l connections -d 'Send at most this many requests at once to a remote store' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l as-of -d 'Show the repository as it was at this time, ignoring later deletions and changes' -r
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l color -d 'When to use colours; NO_COLOR in the environment means never' -r -f -a "auto\t'On a terminal that supports them'
always\t'Always, also in files and pipes'
never\t'Never'"
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l json -d 'Print only a single JSON document on standard output'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -s q -l quiet -d 'Print only warnings and errors'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -s v -l verbose -d 'Print more detail; repeat to increase verbosity'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -l no-progress -d 'Show no progress, even on a terminal'
complete -c lifeboat -n "__fish_lifeboat_using_subcommand version" -s h -l help -d 'Print help (see more with \'--help\')'
