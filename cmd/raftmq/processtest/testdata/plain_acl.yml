globalWhiteRemoteAddresses:
  - 127.0.0.*
accounts:
  - accessKey: imported
    secretKey: 012345670 # YAML would read it as an octal number
    whiteRemoteAddress:
    admin: false
    defaultTopicPerm: PUB
    topicPerms:
      - mine=DENY
