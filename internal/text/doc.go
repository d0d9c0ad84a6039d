// Package text makes text that others wrote safe to show. Annotations, names of cloud objects and the cloud's error
// messages end up in events, logs, terminals and commands that an administrator pastes into a shell.
//
// The sinks call it: the event recorder, the logger, the errors that leave a feature, and the output of the tool. A
// message only has to pass a value of unknown length through Short, so that the words around it survive.
package text
