// Package internal is the lowest floor of the tree, and has no code of its own. Its packages import nothing from other directories.
//
//	conf, textfile, certfile           YAML with positions, the keys that several files share, text files, certificates
//	host                               this machine: addresses, links, sockets, firewalls, BPF filters, durable files
//	daemon, cmdline                    the frame of a process and of a command line
//	admin, access                      the JSON values that all daemons share with package client, and the users of the API
//	problem, notify, phrase            the catalogue of problems, their delivery, and the parts of messages
//	quoting                            text for a shell, a YAML file, a chat message or a terminal
//	health                             the rules for servers that directors and distributors share
//	testutil, tools, layout            helpers of tests, tools of the Makefile, and the tests of the tree itself
package internal
