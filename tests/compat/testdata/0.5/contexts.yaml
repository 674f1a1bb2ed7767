# dsvctl context and dsvnode dev rewrite this file, and keep no comments.
current: prod
contexts:
    admin:
        addr:
            - https://127.0.0.11:9400
        ca: /home/user/cluster/ca/ca.crt
        token_file: /home/user/token
        admin_token_file: /home/user/admin.token
    prod:
        addr:
            - https://127.0.0.11:9400
            - https://127.0.0.12:8400
        namespace: shop
automatic: true
