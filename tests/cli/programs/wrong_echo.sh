#!/bin/sh
# A Maelstrom node that answers every echo with the same text.
field() {
    value=${line#*\"$1\":\"}
    echo "${value%%\"*}"
}
while read -r line; do
    body='"type":"'$(field type)'_ok","in_reply_to":1,"echo":"nonsense"'
    echo "{\"src\":\"$(field dest)\",\"dest\":\"$(field src)\",\"body\":{$body}}"
done
